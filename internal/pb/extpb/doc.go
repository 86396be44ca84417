// Package extpb reads and writes the fields that Flotilla adds to kvproto's messages. The schema
// ext.proto declares all of them.
//
// They travel among a message's unknown fields, which TiKV, PD and earlier releases ignore. Each
// extended message has a function of the same name, which returns a view of those fields:
//
//	extpb.Store(meta).AddLevel(3)
//	extpb.Store(meta).Level()    // 3; 0 if the field is absent or meta is nil
//	extpb.Store(meta).HasLevel() // distinguishes an absent field from 0
//
// The accessors work on the encoded bytes, because requests must not pay for decoding a struct, and
// because some of the bytes are stored and must keep their order. So:
//   - A read returns the last value of a field, also of a list or a nested message. It stops at
//     malformed bytes. It allocates only for a string; other results share the message's memory.
//   - Add appends a value, even zero. It keeps all other bytes, such as a newer release's fields.
//   - Like append, Add may use spare capacity. Call [Unshare] first on a shallow copy of a message.
//
// # Adding a field
//
//  1. Declare it in ext.proto, with a number above the highest in the file. Never reuse a number.
//     To extend another message, declare one whose comment begins with "Extends package.Message".
//  2. Run make proto.
//  3. Add a case to golden_cases_test.go, and run this package's tests with -update. Existing lines
//     of the golden file must not change.
//
// Earlier releases neither send nor read the new field, so both its absence and its being ignored
// must be safe. Otherwise it needs a feature level. A new RPC gets messages of its own instead.
package extpb
