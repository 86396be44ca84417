// Package wire has the commands that the client sends to a region, and turns each into a request of
// TiKV's protocol. It decides nothing: the client chooses the region, and handles the response.
package wire
