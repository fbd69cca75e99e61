using System.Diagnostics;
using Grid.DurableStreams.Provider;
using Grid.DurableStreams.Storage;

namespace Grid.DurableStreams.Delivery;

/// <summary>Keeps the owner of a partition from applying its cursors to a log that a restore has replaced. Thread-safe.</summary>
/// <remarks>A restore removes the claim, and rejects reads for longer than a check is valid.</remarks>
internal sealed class ClaimCheck(ProviderContext context, ClaimKey key, ulong claim, CancellationToken token)
{
    /// <summary>Must be shorter than the silo's <c>RestoreGrain.SettleTime</c>, which a test checks.</summary>
    public static readonly TimeSpan Validity = TimeSpan.FromSeconds(1);

    private readonly Lock _lock = new();
    private readonly TaskCompletionSource _lost = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private Task _reading = Task.CompletedTask;
    private long _confirmedAt;

    /// <summary>Completes when the claim was found to be replaced. The owner must then cancel the token.</summary>
    public Task Lost => _lost.Task;

    /// <summary>Completes if the claim was current a moment ago. Otherwise, it waits for the cancellation.</summary>
    public Task ConfirmAsync()
    {
        if (Stopwatch.GetElapsedTime(Volatile.Read(ref _confirmedAt)) < Validity)
            return Task.CompletedTask;
        lock (_lock)
            return _reading = _reading.IsCompleted ? context.RetryAsync("check a claim", ReadAsync, token) : _reading;
    }

    private async Task ReadAsync()
    {
        long sentAt = Stopwatch.GetTimestamp();
        if ((await key.ReadAsync(token).ConfigureAwait(false)).Claim != claim)
        {
            _lost.TrySetResult();
            await Task.Delay(Timeout.Infinite, token).ConfigureAwait(false);
        }

        Volatile.Write(ref _confirmedAt, sentAt);
    }
}
