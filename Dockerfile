FROM node:26-bookworm-slim AS build
WORKDIR /app
COPY package.json package-lock.json ./
RUN npm ci
COPY tsconfig.json tsconfig.build.json ./
COPY scripts/bundle.ts ./scripts/
COPY scripts/bundle ./scripts/bundle
COPY src ./src
RUN npm run build

FROM node:26-bookworm-slim AS dependencies
WORKDIR /app
COPY package.json package-lock.json ./
RUN npm ci --omit=dev

FROM node:26-bookworm-slim
LABEL org.opencontainers.image.title="Coterie" \
    org.opencontainers.image.version="0.8.0"
# Process 1 has no default actions for signals: one that came before Node.js handles it would be lost. tini passes it on.
# Health checks that were written for Redis run redis-cli, and its volumes belong to user 999.
RUN groupadd --system --gid 999 redis && useradd --system --uid 999 --gid redis redis \
    && apt-get update && apt-get install --yes --no-install-recommends tini redis-tools && rm -rf /var/lib/apt/lists/*
WORKDIR /app
# As in the official Redis image, publishing the port decides who can connect.
ENV NODE_ENV=production \
    COTERIE_BIND=0.0.0.0 \
    COTERIE_PROTECTED_MODE=no
COPY package.json LICENSE NOTICE ./
COPY config ./config
COPY console ./console
COPY deploy ./deploy
COPY lua ./lua
COPY --from=dependencies /app/node_modules ./node_modules
COPY --from=build /app/dist ./dist
# `coterie` is for `docker exec`. A new volume gets the permissions of /data, which must suit any --user.
# Compose files for Redis call docker-entrypoint.sh, which in the base image would run Node.js.
RUN chmod +x dist/bin/main.js deploy/image/* && cd /usr/local/bin \
    && ln -s /app/dist/bin/main.js coterie && ln -s /app/deploy/image/coterie-server /app/deploy/image/run-as . \
    && ln -s coterie-server redis-server && ln -s coterie-server valkey-server && ln -s /usr/bin/redis-cli valkey-cli \
    && ln -sf /app/deploy/image/entrypoint docker-entrypoint.sh \
    && install --directory --owner node --group node --mode 1777 /data
VOLUME /data
WORKDIR /data
# The last is for metrics and the console, with COTERIE_HTTP_PORT=8080.
EXPOSE 6379 16379 8080
# With `start`, it asks the node at COTERIE_PORT: set port and password in the environment, not by flags or a file.
HEALTHCHECK --interval=10s --timeout=6s --start-period=10s --retries=3 CMD ["/app/deploy/image/healthcheck"]
# It starts as root, as the official Redis image does, and runs the node as an ordinary user.
ENTRYPOINT ["tini", "-s", "--", "/app/deploy/image/entrypoint"]
CMD []
