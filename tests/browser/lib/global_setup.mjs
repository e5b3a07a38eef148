// Passes to isolated-node whether workers share the cores. Their final number is not known when the configuration is loaded.

export default function globalSetup({ workers }) {
  if (workers > 1) process.env.STARLING_SEVERAL_WORKERS = '1';
}
