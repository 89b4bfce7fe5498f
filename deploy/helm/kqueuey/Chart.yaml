apiVersion: v2
name: kqueuey
description: A Raft-replicated message queue that is compatible with the Amazon SQS API.
type: application
version: 2.1.0
appVersion: 2.1.0
kubeVersion: ">=1.25.0-0"
