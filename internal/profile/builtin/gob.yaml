name: gob
title: Any gob value
encodings: [gob]
detect: fallback
