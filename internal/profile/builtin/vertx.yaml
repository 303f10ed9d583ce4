name: vertx
title: Vert.x Web
untested: true
keys: ["{id:32:hex}"]
encodings: [text]
markers: [".=\0\0\0 *io.vertx.ext.web.*"] # the length of the id, and the class that holds the user
opaque: true
detect: markers
fresh_ids: true
caveats:
  - The binary format of Vert.x is not supported, so users are not recognised; disable the user in the application.
