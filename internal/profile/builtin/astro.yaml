name: astro
title: Astro
untested: true
keys: ["{id:uuid}"]
encodings: [devalue]
markers: ["*.data"] # session.set("user", …) is at user.data
detect: markers
