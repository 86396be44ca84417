// Package layer writes and reads the layers of a chain, which ../../FORMAT.md describes.
//
// A layer has the events of a watch between two marks, in the order of their arrival. It exists once
// its manifest does. That is named by its number and created only if it is absent, so a chain cannot
// fork. The package calls no cluster.
package layer
