// Package proto documents which parts of the protocol are served. The protocol itself comes from
// kvproto, a dependency; nothing is generated here.
//
// COMPATIBILITY.md says for every method of TiKV's and PD's services whether it
// is served; the test here compares it with the service descriptors. Package
// codec turns messages into bytes.
//
// The schema internal/pb/extpb/ext.proto declares the fields that Flotilla adds to these messages.
// Packages such as kind and storefacts wrap some of them for other programs.
package proto
