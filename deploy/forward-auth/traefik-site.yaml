# The routes of traefik.yaml.
http:
  routers:
    site:
      entryPoints: [site]
      rule: PathPrefix(`/`)
      priority: 1 # the lowest, so that other routers win regardless of rule length
      middlewares: [strip-identity, hydrastore]
      service: site
    # The login and logout pages are public.
    pages:
      entryPoints: [site]
      rule: PathPrefix(`/.hydrastore/`)
      middlewares: [retry-next-node]
      service: hydrastore
    checks:
      entryPoints: [checks]
      rule: Path(`/v1/forward-auth`)
      middlewares: [filter-cookies, retry-next-node]
      service: hydrastore

  middlewares:
    # Remove identity headers sent by the client, with hyphens or underscores.
    strip-identity:
      headers:
        customRequestHeaders: {Remote-User: "", Remote-Groups: "", Remote_User: "", Remote_Groups: ""}
    # Try the next node if one is unreachable. A request that reached a node is never retried.
    retry-next-node:
      retry: {attempts: 3}
    # Hydrastore returns the request's cookies without its own. The site receives only those.
    filter-cookies:
      headers:
        customRequestHeaders: {Sec-Hydrastore-Filter-Cookies: "1"}
    hydrastore:
      forwardAuth:
        address: http://127.0.0.1:8081/v1/forward-auth?redirect=true
        authResponseHeaders: [Remote-User, Remote-Groups, Cookie]

  services:
    site:
      loadBalancer:
        servers: [{url: "http://127.0.0.1:8000"}]
    hydrastore:
      loadBalancer:
        servers: [{url: "http://127.0.0.1:8700"}, {url: "http://127.0.0.1:8710"}, {url: "http://127.0.0.1:8720"}]
        healthCheck: {path: /readyz, interval: 1s, timeout: 1s}
