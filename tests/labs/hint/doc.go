// Command hint prints the first hints for a step of the course.
//
//	hint -dir hints -step 2a.1 [-level 2]
//
// The hints of a part are in one file, such as lab2a.md. Each step has a heading, such as "## 2a.1",
// and below it a numbered list whose continuation lines are indented.
package main
