// Package admin implements the commands that show and change a running cluster: status, host,
// member, region, operator, balance, explain, config, gc, recover, events, slow, transfers, and the
// subcommands of store.
//
// Most of them send one request to the HTTP API of the leading scheduler. In this package the name
// admin therefore stands for that API's client, package scheduler/admin. With -o json, a command
// usually prints the response as it came, so that the fields of a newer scheduler are not lost.
//
// A command must also work against the schedulers and stores of the previous release. If they lack a
// route or a field, the API's client says that they need an upgrade.
package admin
