name: marshal
title: Any Ruby Marshal value
encodings: [rails-cache]
detect: fallback
