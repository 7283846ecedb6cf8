# Build from the repository's root: docker build -f examples/host/Dockerfile -t orders-host .
FROM node:26-slim
WORKDIR /app
COPY package.json package-lock.json ./
RUN npm ci --omit=dev --ignore-scripts
COPY shared shared
COPY examples/host examples/host

USER node
ENV NODE_ENV=production HEALTH_PORT=8080
HEALTHCHECK CMD ["node", "-e", "fetch(`http://127.0.0.1:${process.env.HEALTH_PORT}/live`).then(({ ok }) => process.exit(ok ? 0 : 1))"]
# Start Node itself. A shell or npm in between would not pass SIGTERM on.
CMD ["node", "examples/host/main.ts"]
