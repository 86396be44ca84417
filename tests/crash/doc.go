// Package crash cuts the power of real processes, and checks that every acknowledged
// write survives.
//
// Each process of a cluster keeps its data on its own crashfs. A cycle pauses the
// processes, cuts the power of one or all, kills them, and restarts them on the surviving
// data. A kill alone would prove nothing, because the kernel's page cache survives it.
//
// The tests need Linux, /dev/fuse and root. Otherwise they are skipped with the reason.
package crash
