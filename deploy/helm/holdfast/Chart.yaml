apiVersion: v2
name: holdfast
description: An S3 object store with file sync
type: application
version: 0.4.0
appVersion: "0.4.0"
kubeVersion: ">=1.26.0-0"
keywords: [s3, object-storage, sync]
