name: scs
title: alexedwards/scs
keys: ["scs:session:{id:16+}"]
encodings: [scs]
detect: markers
fresh_ids: true
