package script

// CommandsHelp lists the commands.
const CommandsHelp = `  get KEY                   print the key and its value, or a comment if it is absent
  scan [FROM [TO [LIMIT]]]  print the keys from FROM up to TO, with their values
  count [FROM [TO]]         print the number of these keys
  put KEY VALUE             set the value of a key
  rm KEY...                 remove keys
  incr KEY [DELTA]          add 1 or DELTA to a number, and print the sum
  cas KEY OLD NEW           set a key to NEW, or fail (exit code 4) unless it holds OLD
  expect KEY VALUE          fail (exit code 4) unless the key holds the value
  absent KEY                fail (exit code 4) if the key exists`

// FlagsHelp lists the flags that work inside a transaction.
const FlagsHelp = `These flags work as in flotilla kv:
  get    --ttl
  scan   --prefix PREFIX, --limit N, --reverse, --keys-only, --ttl
  count  --prefix PREFIX
  put    --ttl DURATION
  rm     --prefix PREFIX, --from KEY, --to KEY, --all, --yes
  cas    --absent, --ttl DURATION
A quoted word is never a flag. Nor are the words of get KEY, put KEY VALUE and rm KEY, if the
line has no others.`

// WordsHelp describes comments and quotes.
const WordsHelp = `A word that begins with # starts a comment. Quote a word that is empty or contains spaces. Text
in single quotes is taken literally. Text in double quotes may use Go's escapes, such as \" \\
\n and \x00. The prefixes hex:, b64:, esc: and text: work as in flotilla kv. A printed key and
its value are valid as the arguments of put or expect.`
