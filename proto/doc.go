// Package proto documents which parts of the protocol are served. The protocol itself comes from
// kvproto, a dependency; nothing is generated here.
//
// COMPATIBILITY.md says for every method of TiKV's and PD's services whether it
// is served; the test here compares it with the service descriptors. Package
// codec turns messages into bytes.
package proto
