// Package kubeload replays the requests that the API servers of a Kubernetes cluster send to etcd. The
// rates are fixed, and latencies count from the time at which a request was due. So a slow server cannot
// slow the load. Every value that arrives is compared with the write that it should come from.
//
// No trace of a large cluster is published. These figures are composed from Kubernetes's defaults and
// from the reports of large installations:
//
//   - A node has 30 pods of 10 KB, a lease of 900 bytes that changes every ten seconds, and an object of
//     15 KB that changes every five minutes.
//   - Each write is a transaction that compares the key's revision.
//   - A pod causes five events of 1 KB. At most 1,000 events share a lease.
//   - Each of three API servers watches 70 resources with previous values, and counts the keys of each
//     resource once a minute. A server that starts lists everything in pages of 10,000.
//
// These figures are assumptions:
//
//   - For every 50 nodes, one pod begins and another ends each second. A pod's life has eight writes and
//     four gets. The writes at its beginning follow each other after two seconds, as do those at its end.
//   - An update replaces a fifth of an object, in two places.
//   - Events live for a minute instead of an hour. As many expire as arrive, but fewer are stored.
//   - Each API server has its own endpoint, and serves one consistent list a second from its cache.
//
// With 5,000 nodes, that makes about 1,800 writes and 400 gets a second, and 1.5 GB of pods.
package kubeload
