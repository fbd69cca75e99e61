namespace Grid.Node.FullSync;

/// <summary>The services shared by all syncs on a silo.</summary>
/// <param name="Places">Limits their concurrency.</param>
/// <param name="RateLimiter">Limits their rate.</param>
/// <param name="Files">Manages their files.</param>
/// <param name="Threads">Runs their encoding and sending.</param>
/// <param name="Instruments">Records their metrics.</param>
internal sealed record SyncServices(
    SyncSlots Places, SyncRateLimiter RateLimiter, SnapshotFiles Files, BackgroundThreads Threads, SyncInstruments Instruments);
