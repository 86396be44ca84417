// Package tuple builds keys from strings, integers and bytes, so that the keys sort like their elements.
//
//	key := tuple.Pack("order", "ada", 17) // sorts after ("order", "ada", 9)
//	from, to := tuple.Bounds("order", "ada")
//	pairs, err := c.Scan(ctx, client.Scan{From: from, To: to})
//
// An element may contain any bytes, so text from users cannot escape into another tuple's range.
// Elements of different types sort as bytes, then strings, then integers.
//
// # Encoding
//
// The encoding is that of FoundationDB's tuples for these three types, and Flotilla's clients for
// Python and TypeScript produce the same keys. Each element begins with a type code:
//
//   - 0x01 for bytes, or 0x02 for a string in UTF-8. The contents follow, with 0xff inserted after
//     each zero byte, and then a zero byte.
//   - 0x14 for the integer zero.
//   - 0x14 + n for a positive integer. Its n bytes follow, from the highest that is not zero.
//   - 0x14 - n for a negative integer. The n bytes of its magnitude follow, with all bits inverted.
//
// Integers range from -2^63 to 2^64-1. The tests of all three clients use testdata/vectors.json.
package tuple
