# The image of one KQueuey node. No image is published, so build it from the root of the repository:
#   docker build --file deploy/docker/Dockerfile --tag kqueuey .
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
HEALTHCHECK --start-period=30s CMD ["node", "-e", "fetch('http://127.0.0.1:9324/healthz').then(({ ok }) => process.exit(ok ? 0 : 1), () => process.exit(1))"]
ENTRYPOINT ["kqueuey"]
CMD ["serve"]
