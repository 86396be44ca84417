// Package stream carries a client's requests to one store on a BatchCommands stream. It packs
// concurrent requests into frames, and tells a request that was not sent from one that got no response.
package stream
