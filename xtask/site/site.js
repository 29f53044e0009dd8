// Makes the manual's commands download the npm package from this site, whose address is not known when it is built.
// They install a copy: npm 12 refuses URLs by default, and the site's next version would break a lock file with its URL.
if (document.currentScript instanceof HTMLScriptElement && location.protocol.startsWith("http")) {
  const address = new URL("downloads/raftbare.tgz", document.currentScript.src).href;
  const localFile = /(?<= )\.\S*raftbare\.tgz/;
  for (const block of document.querySelectorAll("pre code")) {
    const lines = block.textContent.split("\n");
    const firstUse = lines.findIndex((line) => localFile.test(line));
    if (firstUse < 0) continue;
    lines.splice(firstUse, 0, `curl ${address} -o raftbare.tgz`);
    block.textContent = lines.map((line) => line.replace(localFile, "./raftbare.tgz")).join("\n");
  }
}
