// Package unifiedlog writes slog records in TiKV's unified log format:
//
//	[2026/03/01 12:00:00.123 +00:00] [INFO] [store.go:42] ["store started"] [store=1]
//
// or the same fields as JSON, one record per line. Start with New. The types of user
// keys and values redact them before they reach the handler.
package unifiedlog
