using Grid.Node.Copies;
using Grid.Silo.Contracts;
using Grid.Silo.Membership.Peers;
using Grid.Silo.Metadata;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Shards;

/// <summary>Handles the two calls with which a primary hands its shard over to this silo. Thread-safe.</summary>
internal sealed partial class HandOverReceiver(
    CopyHost host,
    ShardRecordStore records,
    ShardPolls polls,
    ExpectedHandOvers expected,
    PrimaryHints hints,
    ShardSupervisor supervisor,
    SiloRole role,
    IServiceProvider services,
    ILogger<HandOverReceiver> logger)
{
    private readonly Lock _lock = new();
    private Task? _rehearsal;

    /// <summary>Does the part of the takeover that needs no surrender.</summary>
    public async Task PrepareAsync(int shard)
    {
        lock (_lock)
            _rehearsal ??= Task.Run(() => RehearseAsync(shard));
        await _rehearsal;
        if (await records.ReadAsync(shard) is { } stored)
            expected.OnPrepared(stored);
    }

    /// <summary>Starts the takeover of a shard whose primary has surrendered.</summary>
    /// <exception cref="InvalidOperationException">This silo is stopping, so the sender must start the takeover elsewhere.</exception>
    public void TakeOver(int shard, CopyPoll previous)
    {
        if (role.Ended.IsCancellationRequested)
            throw new InvalidOperationException($"Silo {host.Silo} is stopping, and cannot take over shard {shard}.");
        expected.OnSurrendered(shard, previous);
        hints.Note(shard, host.Silo);
        supervisor.Wake(shard);
    }

    /// <summary>Only saves time, and so never fails. A silo that has a primary has already run this code.</summary>
    private async Task RehearseAsync(int shard)
    {
        if (host.All.Any(static copy => copy.Primary is not null))
            return;
        try
        {
            services.GetRequiredService<TakeoverRehearsal>().Run();
            await polls.DecideAsync(shard);
        }
        catch (Exception failure)
        {
            LogRehearsalFailed(failure);
        }
    }

    [LoggerMessage(EventId = 2897, Level = LogLevel.Debug, Message = "Failed to rehearse a takeover; the first handover will take longer")]
    private partial void LogRehearsalFailed(Exception failure);
}
