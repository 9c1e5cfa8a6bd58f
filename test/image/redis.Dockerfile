# Stands in for redis:7 where no registry can be reached: Debian's Redis 7, with the user and umask of the official image.
FROM node:26-bookworm-slim
RUN groupadd --system --gid 999 redis && useradd --system --uid 999 --gid redis redis \
    && apt-get update && apt-get install --yes --no-install-recommends redis-server \
    && install --directory --owner redis --group redis /data
USER redis
WORKDIR /data
ENTRYPOINT ["sh", "-c", "umask 0077 && exec \"$@\"", "sh"]
