# One incident in about 30 seconds. A pod died after it had called the provider, so five payments are stuck.
# The operator reads the dashboard, finishes them with one plan, and writes the report to the current directory.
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

# Skip ahead until all five lookups have returned.
Hide
Type "unstuck demo"
Enter
Wait+Screen /F +resume 5:/
Show
Sleep 4s
Screenshot docs/pictures/overview.png
Sleep 500ms

Type "2"
Wait+Screen /\[2 Stuck/
Sleep 2s
Screenshot docs/pictures/stuck.png
Sleep 500ms
Type "1"
Wait+Screen /F +resume 5:/
Sleep 1s

# The plan, the reason and ticket, the confirmation phrase, and the verified result.
Type "F"
Wait+Screen /WHAT WILL HAPPEN/
Sleep 4s
Enter
Wait+Screen /Reason \(what you saw/
Sleep 700ms
Type "pod died after the charge"
Tab
Type "INC-1"
Enter
Wait+Screen /more to type/
Sleep 700ms
# The demo is seeded, so the phrase is known: environment, number of payments, sum.
Type "demo 5 EUR 605.75"
Wait+Screen /matches: Enter/
Sleep 700ms
Enter
Wait+Screen /5 +done/
Sleep 2s
Enter
Wait+Screen /All clear/
Wait+Screen /Done +4 marked as paid/
Sleep 2s

# The report reads every payment back, and asks the provider once more.
Type "e"
Wait+Screen /Status +Closed\./
Sleep 4s
Type "e"
Wait+Screen /says Closed/
Sleep 5s

Hide
Ctrl+C
Sleep 500ms
Ctrl+C
Wait
