// Connects ttyd's terminal to the browser's clipboard, which ttyd 1.7 does not do by itself.
"use strict";

// `y` and `Y` send their text as the escape sequence OSC 52. A request to read the clipboard is never answered.
function copy(sequence) {
  const encoded = sequence.slice(sequence.indexOf(";") + 1);
  if (encoded !== "?") {
    const bytes = Uint8Array.from(atob(encoded), (character) => character.charCodeAt(0));
    navigator.clipboard
      .writeText(new TextDecoder().decode(bytes))
      .catch(() => alert("The browser did not allow the copy. Select the text with the mouse instead."));
  }
  return true;
}

// Ctrl-C and Ctrl-V copy and paste, as they do elsewhere in the browser.
function isForTerminal(event) {
  return !(event.ctrlKey && ["c", "v"].includes(event.key));
}

const waiting = setInterval(() => {
  if (window.term) {
    clearInterval(waiting);
    window.term.parser.registerOscHandler(52, copy);
    window.term.attachCustomKeyEventHandler(isForTerminal);
  }
}, 100);
