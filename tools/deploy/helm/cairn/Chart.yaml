apiVersion: v2
name: cairn
description: A durable Redis on RocksDB, as a single server, a replica group or a cluster
type: application
version: 0.9.0
appVersion: 0.9.0
kubeVersion: ">=1.27.0-0"
keywords: [redis, database, rocksdb]
