# One incident in about 30 seconds. A pod died after the provider had charged the customer, so the record is still processing.
# The operator reads the dashboard, tries to delete the record, asks the provider and resumes.
#
# `.ci/film` plays this tape and docs/tour.tape with VHS, and makes the manual's pictures.
Output docs/pictures/demo.gif
Require unstuck

Set Shell bash
Set FontFamily "DejaVu Sans Mono"
Set FontSize 16
Set Width 1140
Set Height 660
Set Padding 16
Set CursorBlink false
# ffmpeg keeps every frame of a GIF in memory.
Set Framerate 10
# The console treats more than eight keys in 150 ms as a paste, and ignores them.
Set TypingSpeed 45ms
Set WaitTimeout 120s

Env UNSTUCK_OPERATOR "kim"
Env LANG "C.UTF-8"

# Skip ahead until all six lookups have returned.
Hide
Type "unstuck demo oom-kill"
Enter
Wait+Screen /1 +no charge found/
Wait+Screen /F +resume 5:/
Show
Sleep 4s
Screenshot docs/pictures/overview.png
Sleep 500ms

Type "2"
Wait+Screen /\[2 Stuck/
Sleep 1s
Screenshot docs/pictures/stuck.png
Sleep 500ms

# Deleting is not possible, because the retry would then charge again.
Delete
Wait+Screen /Deleting is not possible here/
Sleep 3s
Escape
Sleep 700ms

# The page of the purchase asks the provider when it opens. This is a GET and charges nothing.
Enter
Wait+Screen /Next +resume/
Sleep 3s

# The plan, the reason and ticket, the confirmation phrase, and the verified result.
Type "a"
Wait+Screen /Actions for/
Sleep 1s
Type "r"
Wait+Screen /NO new charge/
Sleep 3s
Enter
Wait+Screen /Reason \(what you saw/
Sleep 700ms
Type "pod died after the charge"
Tab
Type "INC-1"
Enter
Wait+Screen /more to type/
Sleep 700ms
# The demo is seeded, so the phrase is known: environment, scope, end of the key, amount.
Type "demo shop-eu 6KWSAW EUR 75.95"
Wait+Screen /matches: Enter/
Sleep 700ms
Enter
Wait+Screen /Verified: .*SUCCEEDED/
Sleep 4s

Hide
Enter
Sleep 1s
Ctrl+C
Sleep 500ms
Ctrl+C
Wait
