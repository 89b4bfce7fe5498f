# The image of one KQueuey node. No image is published, so build it from the root of the repository:
#   docker build --file deploy/docker/Dockerfile --tag kqueuey:2.1.0 .
# The node listens on all interfaces, so a container needs KQUEUEY_AUTH, which the image deliberately leaves unset.
# A node with access keys and with peers also needs KQUEUEY_PEER_TLS_DIRECTORY or KQUEUEY_PEER_AUTH.

# The default has the version in .nvmrc. Another base image must provide Node.js 24, npm, a shell and /usr/bin/env.
ARG BASE_IMAGE=docker.io/library/node:24.24.1-slim

# The bundle has no native code, so one build on the builder's own architecture serves every target architecture.
FROM --platform=$BUILDPLATFORM $BASE_IMAGE AS build
WORKDIR /build
COPY . .
RUN npm ci --ignore-scripts --include=dev --workspace packages --include-workspace-root && npm run build
RUN mkdir -p /image/kqueuey /image/bin /image/data \
    && cp -R LICENSE packages/cli/package.json packages/cli/bin packages/cli/bundle /image/kqueuey \
    && chmod -R a+rX /image \
    && ln -s /kqueuey/bin/kqueuey.js /image/bin/kqueuey

# This stage has no RUN instruction, so building it for another architecture needs no emulator.
FROM $BASE_IMAGE
# UV_THREADPOOL_SIZE ensures that writes to the write-ahead log never wait for a free thread.
ENV NODE_ENV=production UV_THREADPOOL_SIZE=12 \
    KQUEUEY_CLIENT_LISTEN=0.0.0.0:9324 KQUEUEY_PEER_LISTEN=0.0.0.0:9325 \
    KQUEUEY_STORAGE_DIRECTORY=/data KQUEUEY_LOG_FORMAT=json
WORKDIR /kqueuey
COPY --from=build /image/kqueuey /kqueuey
COPY --from=build /image/bin /usr/local/bin
COPY --from=build --chown=1000:1000 /image/data /data
# This is the user `node` of the default base image. Kubernetes can verify `runAsNonRoot` only for a numeric id.
USER 1000:1000
VOLUME /data
EXPOSE 9324 9325
# Checks liveness, not readiness (/readyz), so that a quorum loss does not cause restart loops.
# A file or a flag can also enable TLS, so a failed request is repeated over https. The request carries no credentials,
# and the certificate is not verified because it need not list the local address.
HEALTHCHECK --start-period=30s CMD ["node", "-e", "const { env } = process; const address = (env.KQUEUEY_CLIENT_LISTEN ?? '127.0.0.1:9324').replace(/^0.0.0.0:/, '127.0.0.1:'); const check = (scheme) => require(scheme).get(scheme + '://' + address + '/healthz', { rejectUnauthorized: false }, ({ statusCode }) => statusCode === 426 && scheme === 'http' ? check('https') : process.exit(statusCode === 200 ? 0 : 1)).on('error', () => scheme === 'http' ? check('https') : process.exit(1)); check(env.KQUEUEY_CLIENT_TLS_DIRECTORY ? 'https' : 'http')"]
ENTRYPOINT ["kqueuey"]
CMD ["serve"]
