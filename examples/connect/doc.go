// Command connect dials a production cluster with a client folder, and increments a counter.
//
// Create the folder with `flotilla app add`, and pass its path in -client-dir.
package main
