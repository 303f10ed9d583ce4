name: catalyst
title: Catalyst with Catalyst::Plugin::Authentication
keys: ["session:{id:40}", "expires:{id:40}", "flash:{id:40}"]
encodings: [base64 storable]
markers: [__created]
user: [__user]
detect: markers
fresh_ids: true
