name: fiber
title: Fiber
keys: ["session:{id:43}"]
encodings: [gob]
detect: markers
fresh_ids: true
