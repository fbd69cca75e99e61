using Grid.Node.Time;
using Grid.Silo.Metadata.Consensus;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Metadata;

/// <summary>Caches the warnings about guarantees that the metadata stores do not provide.</summary>
internal sealed partial class RecordPromise(IEnumerable<IRecordStorageWarnings> stores, ILogger<RecordPromise> logger, TimeProvider time)
{
    private const int AgeMsMax = 30_000;
    private static readonly TimeSpan AnswerTime = TimeSpan.FromSeconds(2);

    private readonly Lock _lock = new();
    private Task<IReadOnlyList<string>> _asked = Task.FromResult<IReadOnlyList<string>>([]);
    private long _askedAtMs = long.MinValue / 2;

    /// <summary>Returns the warnings, one sentence each.</summary>
    public Task<IReadOnlyList<string>> WarningsAsync()
    {
        lock (_lock)
        {
            // The embedded store answers from memory, and its warning about a new cluster's only voter is outdated within seconds.
            bool isRechecked = _asked is { IsCompletedSuccessfully: true, Result.Count: > 0 }
                && stores.All(static store => store is RegisterWarnings);
            if (isRechecked || time.NowMs - _askedAtMs >= AgeMsMax)
            {
                _askedAtMs = time.NowMs;
                _asked = AskAllAsync();
            }

            return _asked;
        }
    }

    /// <summary>
    /// Logs the warnings at startup. Those of the embedded store appear only in the status: they describe the current voters, which change
    /// as silos join.
    /// </summary>
    public async Task AnnounceAsync()
    {
        foreach (IRecordStorageWarnings store in stores.Where(static store => store is not RegisterWarnings))
        {
            foreach (string warning in await AskAsync(store))
                LogWarning(warning);
        }
    }

    private async Task<IReadOnlyList<string>> AskAllAsync()
    {
        List<string> warnings = [];
        foreach (IRecordStorageWarnings store in stores)
            warnings.AddRange(await AskAsync(store));
        return warnings;
    }

    private async Task<IReadOnlyList<string>> AskAsync(IRecordStorageWarnings store)
    {
        using CancellationTokenSource deadline = new(AnswerTime);
        try
        {
            return await store.CheckAsync(deadline.Token);
        }
        catch (Exception failure)
        {
            LogNotChecked(failure);
            return [$"Failed to check the guarantees of the metadata store: {failure.Message}."];
        }
    }

    [LoggerMessage(EventId = 2230, Level = LogLevel.Warning, Message = "{Warning}")]
    private partial void LogWarning(string warning);

    [LoggerMessage(EventId = 2231, Level = LogLevel.Debug, Message = "Failed to check the guarantees of the metadata store")]
    private partial void LogNotChecked(Exception failure);
}
