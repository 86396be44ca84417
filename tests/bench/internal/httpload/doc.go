// Package httpload sends puts and gets to Flotilla's gateway and to etcd's JSON gateway.
//
// The load shares the processors with the servers, so it must cost little, and about the same for
// both. A connection therefore has no goroutines and sends each request with one write, and etcd's
// responses are searched instead of decoded.
package httpload
