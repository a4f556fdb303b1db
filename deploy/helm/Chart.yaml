apiVersion: v2
name: plimsoll
description: A Plimsoll cluster with TLS, a ledger and backups
type: application
version: 0.1.7
appVersion: 0.1.7
kubeVersion: ">=1.25.0-0"
