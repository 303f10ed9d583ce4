apiVersion: v2
name: hydrastore
description: A clustered session store with a REST API and the Redis protocol
type: application
version: 0.1.0
appVersion: 0.1.0
kubeVersion: ">=1.27.0-0"
keywords: [sessions, raft, redis]
