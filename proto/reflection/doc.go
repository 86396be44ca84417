// Package reflection serves gRPC reflection for kvproto's services, so that tools such as
// grpcurl work without the protocol files.
//
// kvproto imports two files for the options of its code generator, and Go registers neither.
// Tools insist on every import. No message needs those files, so they are served empty.
package reflection
