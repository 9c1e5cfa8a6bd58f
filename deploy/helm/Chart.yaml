apiVersion: v2
name: coterie
description: A distributed, replicated key-value store that speaks the Redis protocol
type: application
version: 0.8.0
appVersion: 0.8.0
kubeVersion: ">=1.28.0-0"
