// Package shop is the load of flotilla demo --load: the requests of an imaginary web shop.
//
// Each table has a pattern that is easy to recognize in the console's heat map. A few users and
// items are read most, orders are written in sequence, sessions come in waves, and a report scans
// the items once a minute. Every table has a fixed number of keys, so the data does not grow.
package shop
