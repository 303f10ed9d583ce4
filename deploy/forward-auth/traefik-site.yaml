# The routes of traefik.yaml.
http:
  routers:
    site:
      entryPoints: [site]
      rule: PathPrefix(`/`)
      priority: 1 # after all others, which would otherwise have to have longer rules
      middlewares: [no-names, hydrastore]
      service: site
    # What everybody may see: the pages with which people log in and out.
    pages:
      entryPoints: [site]
      rule: PathPrefix(`/.hydrastore/`)
      middlewares: [another-node]
      service: hydrastore
    checks:
      entryPoints: [checks]
      rule: Path(`/v1/forward-auth`)
      middlewares: [filter-cookies, another-node]
      service: hydrastore

  middlewares:
    # What a client says of itself does not count, in either spelling.
    no-names:
      headers:
        customRequestHeaders: {Remote-User: "", Remote-Groups: "", Remote_User: "", Remote_Groups: ""}
    # Where a node cannot be reached, the next one is asked. What was sent to a node is never sent again.
    another-node:
      retry: {attempts: 3}
    # The response has the request's cookies without Hydrastore's. The site gets only those.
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
