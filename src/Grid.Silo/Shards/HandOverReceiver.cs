using Grid.Node.Copies;
using Grid.Silo.Contracts;
using Grid.Silo.Metadata;

namespace Grid.Silo.Shards;

/// <summary>Handles the two calls with which a primary hands its shard over to this silo. Thread-safe.</summary>
internal sealed class HandOverReceiver(
    CopyHost host, ShardRecordStore records, ExpectedHandOvers expected, PrimaryHints hints, ShardSupervisor supervisor)
{
    /// <summary>Does the part of the takeover that needs no surrender.</summary>
    public async Task PrepareAsync(int shard)
    {
        if (await records.ReadAsync(shard) is { } stored)
            expected.OnPrepared(stored);
    }

    /// <summary>Starts the takeover of a shard whose primary has surrendered.</summary>
    public void TakeOver(int shard, CopyPoll previous)
    {
        expected.OnSurrendered(shard, previous);
        hints.Note(shard, host.Silo);
        supervisor.Wake(shard);
    }
}
