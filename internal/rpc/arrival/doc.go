// Package arrival reads the messages of a gRPC stream while they arrive, so that a server knows
// the length of a message before it spends memory on it.
package arrival
