// Runs before the scripts of every page: records its peer connections and rewrites the server's candidates. Without
// `window.candidatePolicy = { only: 'tcp' | 'udp' | 'udp4' | 'udp6', udpPort, tcpPorts, relay }` nothing is rewritten. With
// `tcpPorts`, TCP candidates with other ports are removed; with `relay: 'udp' | 'tcp'`, the client uses only TURN servers with
// this transport, and with `relayPort` it reaches port 443 of these servers there, as through a load balancer.
(() => {
  const Native = window.RTCPeerConnection;
  const connections = [];

  // candidate:<foundation> <component> <protocol> <priority> <address> <port> typ <type> …
  function rewritten(line) {
    const policy = window.candidatePolicy;
    const match = /^(.*candidate:\S+ \d+ )(\S+)( \d+ )(\S+) (\d+)( typ .*)$/i.exec(line);
    if (!policy || !match) return line;
    const [, head, protocol, priority, address, port, tail] = match;
    const kind = protocol.toLowerCase() === 'tcp' ? 'tcp' : address.includes(':') ? 'udp6' : 'udp4';
    if (policy.only && !kind.startsWith(policy.only)) return null;
    if (kind === 'tcp' && policy.tcpPorts && !policy.tcpPorts.includes(Number(port))) return null;
    return policy.udpPort && kind === 'udp4'
      ? `${head}${protocol}${priority}127.0.0.1 ${policy.udpPort}${tail}`
      : `${head}${protocol}${priority}${address} ${port}${tail}`;
  }

  function rewrittenSdp(sdp) {
    const lines = sdp.split('\r\n').map(line => (line.startsWith('a=candidate:') ? rewritten(line) : line));
    return lines.filter(line => line !== null).join('\r\n');
  }

  function onlyRelays(configuration, transport) {
    const fits = server => [server.urls].flat().every(url => url.endsWith(`?transport=${transport}`));
    const port = window.candidatePolicy.relayPort ?? 443;
    const balanced = server => ({ ...server, urls: [server.urls].flat().map(url => url.replace(':443?', `:${port}?`)) });
    return { ...configuration, iceTransportPolicy: 'relay', iceServers: (configuration.iceServers ?? []).filter(fits).map(balanced) };
  }

  window.peerConnections = connections;
  window.RTCPeerConnection = class RTCPeerConnection extends Native {
    constructor(configuration, ...args) {
      const transport = window.candidatePolicy?.relay;
      super(transport ? onlyRelays(configuration ?? {}, transport) : configuration, ...args);
      connections.push(this);
    }

    setConfiguration(configuration) {
      const transport = window.candidatePolicy?.relay;
      super.setConfiguration(transport ? onlyRelays(configuration, transport) : configuration);
    }

    setRemoteDescription(description) {
      return super.setRemoteDescription({ type: description.type, sdp: rewrittenSdp(description.sdp ?? '') });
    }

    addIceCandidate(candidate) {
      if (!candidate?.candidate) return super.addIceCandidate(candidate);
      const line = rewritten(candidate.candidate);
      if (line === null) return Promise.resolve();
      return super.addIceCandidate({
        candidate: line,
        sdpMid: candidate.sdpMid,
        sdpMLineIndex: candidate.sdpMLineIndex,
        usernameFragment: candidate.usernameFragment,
      });
    }
  };
})();
