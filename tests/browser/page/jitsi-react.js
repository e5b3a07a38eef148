// An application with Jitsi's React SDK.
import { JitsiMeeting } from '@jitsi/react-sdk';
import { createElement } from 'react';
import { createRoot } from 'react-dom/client';

window.mountReact = (domain, options, onApiReady) => {
  const getIFrameRef = parent => (parent.style.height = '100%');
  createRoot(document.querySelector('#meeting')).render(createElement(JitsiMeeting, { domain, ...options, onApiReady, getIFrameRef }));
};
