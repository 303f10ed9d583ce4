# Traefik 3.3 or newer in front of a site that requires a Hydrastore login.
#
#   cd deploy/forward-auth && traefik --configFile=traefik.yaml
#
# traefik-site.yaml has the routes. The nodes must list this proxy in api.trusted_proxies and set api.cookie.name. See
# docs/protect-a-site.md.
# For nodes with api.tls, make the change in docs/tls.md.
entryPoints:
  site:
    address: 127.0.0.1:8080
    transport: {respondingTimeouts: {readTimeout: 1h}} # the default aborts uploads after a minute
    http:
      middlewares: [limit-rate@file, limit-concurrency@file]
      maxHeaderBytes: 49152 # the default of 1 MiB lets few connections use much memory
  # Balances the checks over the ready nodes, because forwardAuth takes a single address.
  checks:
    address: 127.0.0.1:8081
    forwardedHeaders: {trustedIPs: [127.0.0.1]}
providers:
  file: {filename: traefik-site.yaml}
