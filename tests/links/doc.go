// Package links cuts each kind of link among three stores, three schedulers and two gateways, which
// are real processes with the default settings. `make campaign NAME=links` runs it, on Linux.
//
// A cut from A to B affects the connections that A opens to B. It either refuses, which closes them
// at once, or drops, which delivers nothing until the link is healed. Each cut is a subtest with a
// cluster of its own, and lasts 30 seconds.
//
// Meanwhile transactions append to lists through both gateways, each gateway serves a watch of all
// keys, and `backup follow` runs. Most regions hibernate. Some of those get their first write when
// the cut begins, and the others 15 seconds later. The test checks that:
//
//   - After 15 seconds, one gateway is ready and serves every region and its watch, and the backup
//     advances. None of them stalls again.
//   - From then on, a gateway that stalls is not ready.
//   - From then on, `flotilla status` names the cause. It never blames another link or process. The
//     table of cuts says which of them need not be named, when a store may count as down, and why.
//   - No region and no scheduler gets a new leader in the last ten seconds.
//   - Once the link is healed, the cluster is healthy, and both gateways serve.
//   - The history is serializable, each watch has seen every change once, and the backup restores
//     both the middle of the cut and the end.
//
// The run ends with a table of the measured times. A cut that fails keeps its processes' logs. The
// limits are real times, so the machine must not be overloaded. Each cluster needs half a core.
//
//	make campaign NAME=links FLAGS="-run TestCuts/store-to-store/drop -hold 90s"
//	make campaign NAME=links FLAGS="-sample 2 -seed 7"
package links
