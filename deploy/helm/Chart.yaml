apiVersion: v2
name: flotilla
description: A replicated, transactional key-value store that speaks the protocols of TiKV and etcd
type: application
version: 0.6.0
appVersion: "0.6.0"
# The gateways' preStop hook needs 1.30.
kubeVersion: ">= 1.30.0-0"
home: https://github.com/flotillakv/flotilla
