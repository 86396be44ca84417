// Package wholemessages reads a gRPC stream through RecvMsg, with the methods of gRPC's own transport.
//
// A store reads the length of a message before it makes room for it, which gRPC does not promise
// to allow. This is the fallback for versions of gRPC that do not.
package wholemessages
