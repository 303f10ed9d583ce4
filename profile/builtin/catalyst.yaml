name: catalyst
title: Catalyst
keys: ["session:{id:40}", "expires:{id:40}", "flash:{id:40}"]
encodings: [base64]
markers: [".=\x05*__created*"] # Storable in network order
opaque: true
detect: markers
fresh_ids: true
caveats:
  - Perl's Storable format is not supported, so users are not recognised; disable the user in the application.
