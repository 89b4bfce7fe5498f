# The image of one KQueuey node. No image is published, so build it from the root of the repository:
#   docker build --file deploy/docker/Dockerfile --tag kqueuey:1.0.0 .
FROM node:24-slim AS build
WORKDIR /build
COPY . .
RUN npm ci --no-audit --no-fund && npm run build

FROM node:24-slim
# UV_THREADPOOL_SIZE ensures that writes to the write-ahead log never wait for a free thread.
ENV NODE_ENV=production UV_THREADPOOL_SIZE=12 \
    KQUEUEY_CLIENT_LISTEN=0.0.0.0:9324 KQUEUEY_PEER_LISTEN=0.0.0.0:9325 \
    KQUEUEY_STORAGE_DIRECTORY=/data KQUEUEY_LOG_FORMAT=json
WORKDIR /kqueuey
COPY --from=build /build/packages/cli/package.json ./
COPY --from=build /build/packages/cli/bin ./bin
COPY --from=build /build/packages/cli/bundle ./bundle
RUN ln -s /kqueuey/bin/kqueuey.js /usr/local/bin/kqueuey && mkdir /data && chown node:node /data
USER node
VOLUME /data
EXPOSE 9324 9325
# Checks liveness, not readiness (/readyz), so that a quorum loss does not cause restart loops.
# A file or a flag can also enable TLS, so a failed request is repeated over https. The request carries no credentials,
# and the certificate is not verified because it need not list the local address.
HEALTHCHECK --start-period=30s CMD ["node", "-e", "const { env } = process; const address = (env.KQUEUEY_CLIENT_LISTEN ?? '127.0.0.1:9324').replace(/^0.0.0.0:/, '127.0.0.1:'); const check = (scheme) => require(scheme).get(scheme + '://' + address + '/healthz', { rejectUnauthorized: false }, ({ statusCode }) => process.exit(statusCode === 200 ? 0 : 1)).on('error', () => scheme === 'http' ? check('https') : process.exit(1)); check(env.KQUEUEY_CLIENT_TLS_DIRECTORY ? 'https' : 'http')"]
ENTRYPOINT ["kqueuey"]
CMD ["serve"]
