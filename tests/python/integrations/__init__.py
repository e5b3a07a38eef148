"""Applications written for BigBlueButton or Jitsi."""
