name: magento
title: Magento or OpenMage
untested: true
keys: ["sess_{id:26}", "sess_{id:32}"]
type: hash
nested:
  data: ["prefix=:gz: zlib php-session", "prefix=:gz: zlib php", php, php-session]
user: [data.customer_base|customer_*|customer.customer_id|id]
own_connection: true
caveats:
  - Sessions compressed with snappy, lzf or lz4 are unreadable; set compression_library to gzip.
