using Grid.Client.Contracts.Operator;
using Grid.Silo.Cuts;

namespace Grid.Server.Backups;

/// <summary>The backup of one shard, as part of a cut.</summary>
internal sealed class BackupRead(IBackupGrain grain, BackupRequest request, TimeProvider time) : IShardRead
{
    public IBackupGrain Grain => grain;

    /// <summary>The silo's response, once the read is fixed.</summary>
    public BackupStart Start { get; private set; } = null!;

    /// <summary>The time at which the read was fixed.</summary>
    public DateTimeOffset At { get; private set; }

    /// <summary>Called if the silo cannot provide what was requested.</summary>
    public required Action OnRefused { get; init; }

    private ICopyReaderGrain Reader => grain as ICopyReaderGrain ?? grain.AsReference<ICopyReaderGrain>();

    public async Task FixAsync(long minOffset)
    {
        try
        {
            Start = await grain.BeginAsync(request with { MinOffset = Math.Max(minOffset, request.MinOffset) });
            At = time.GetUtcNow();
        }
        catch (InvalidOperationException)
        {
            OnRefused();
            throw;
        }
    }

    public Task KeepAliveAsync() => Start is { Content: BackupContent.Unchanged } ? Task.CompletedTask : Reader.KeepAliveAsync();

    public Task AbandonAsync() => Reader.AbandonAsync();
}
