apiVersion: v2
name: eggsfs
description: The nodes, S3 gateway and CSI driver of EggsFS, a distributed file system
type: application
version: 0.11.0-dev
appVersion: "0.11-dev"
kubeVersion: ">=1.29.0-0"
keywords: [storage, csi, s3]
