using System.Diagnostics;
using Grid.Replication.Records;
using Grid.Silo.Contracts;

namespace Grid.Silo.Grains;

/// <content>Handover: the planned end of a term.</content>
internal sealed partial class ShardGrain
{
    private TaskCompletionSource<string?>? _handOver;
    private long _handOverSince;

    /// <inheritdoc/>
    public async ValueTask<string?> HandOverAsync(string silo)
    {
        if (await WaitForPrimaryAsync() is { } problem)
            return problem;
        if (silo == takeover.Silo)
            return null;
        if (await handOvers.PrepareAsync(_shard, silo) is { } refused)
            return refused;
        if (_handOver is { Task.IsCompleted: false })
            return HandOverAnswers.Busy(_shard);
        TaskCompletionSource<string?> outcome = _handOver = new(TaskCreationOptions.RunContinuationsAsynchronously);
        _handOverSince = Stopwatch.GetTimestamp();
        string? obstacle = $"Shard {_shard} has just lost its primary.";
        await _host!.RunAsync(
            (primary, receiver, now) =>
            {
                obstacle = primary.HandOver(receiver, now);
                primary.Flush(now);
            },
            silo);
        if (obstacle is not null)
            outcome.TrySetResult(obstacle);
        return await outcome.Task;
    }

    void Grid.Replication.Primary.IPrimaryOutput.EndHandOver(CopyName receiver, bool surrendered, string details)
    {
        if (surrendered)
            handOvers.OnSurrendered(_hosted!, _primary!, receiver);
        reports.OnHandOver(_shard, _primary?.Epoch ?? 0, receiver, surrendered, details, _handOverSince);
        _handOver?.TrySetResult(surrendered ? null : details);
    }
}
