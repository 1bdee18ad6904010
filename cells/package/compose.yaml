# One Waggle node with TLS. docs/operating/containers.md explains it.
#
#   CHAT_URL=https://chat.example.com/ docker compose up --detach

name: waggle
services:
  waggle:
    image: localhost/waggle:0.5.0
    restart: unless-stopped
    ports: ["443:8065"]
    environment:
      WAGGLE_ACTORS__PUBLIC_URL: ${CHAT_URL:?set it to the https URL that the certificate covers}
      WAGGLE_GATEWAY__TLS_CERT: /etc/waggle/tls/fullchain.pem
      WAGGLE_GATEWAY__TLS_KEY: /etc/waggle/tls/key.pem
      # A PostgreSQL URL. Empty: the embedded store, in the volume.
      WAGGLE_POSTGRES__URL: ${CHAT_DATABASE_URL:-}
      # This keeps /metrics off the published port.
      WAGGLE_GATEWAY__METRICS_LISTEN: 0.0.0.0:9165
    volumes:
      - data:/var/lib/waggle
      # The folder is mounted instead of its files, so that the node sees a renewed certificate.
      - ./tls:/etc/waggle/tls:ro
    tmpfs: [/tmp]
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    # Longer than node.drain_timeout_ms.
    stop_grace_period: 45s
volumes:
  data:
