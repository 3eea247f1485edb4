FROM golang:1.27-bookworm AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
ARG RELEASE
RUN CGO_ENABLED=0 go build -trimpath -ldflags "-s -w -X main.release=${RELEASE}" -o /out/coordinatord ./cmd/coordinatord \
    && mkdir /out/data

# Nothing but the program and the public CAs, which hosted Kafka services use: no shell, no package to patch.
FROM scratch
COPY --from=build /out/coordinatord /coordinatord
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/ca-certificates.crt
# A new volume takes its owner from here.
COPY --from=build --chown=65532:65532 /out/data /var/lib/coordinatord
USER 65532:65532
ENV COORDINATORD_DATA_DIR=/var/lib/coordinatord
VOLUME /var/lib/coordinatord
EXPOSE 9190 9191 9192 9193-9224
HEALTHCHECK --interval=10s --timeout=5s --start-period=30s CMD ["/coordinatord", "status", "--short", "--timeout", "4s"]
ENTRYPOINT ["/coordinatord"]
CMD ["serve"]
