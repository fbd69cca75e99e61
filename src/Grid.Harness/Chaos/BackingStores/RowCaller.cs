using System.Data.Common;
using Grid.Client;
using Grid.Harness.Chaos.Load;
using Grid.Harness.Databases;
using Grid.Histories;
using Microsoft.EntityFrameworkCore;

namespace Grid.Harness.Chaos.BackingStores;

/// <summary>
/// The only writer of a few keys. It also evicts them and lets them expire, so that many of its reads and conditions depend on a load.
/// </summary>
internal sealed class RowCaller(IKeyspace<long, Item> keyspace, HarnessDatabase database, PacedCallers callers, long firstKey)
{
    public const int Keys = 16;

    private const int MaxViolations = 3;
    private static readonly TimeSpan ShortLife = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan FlushTimeout = TimeSpan.FromSeconds(5);

    private readonly RowModel[] _models = [.. Enumerable.Range(0, Keys).Select(static _ => new RowModel())];
    private long _lastNumber;

    public IKeyspace<long, Item> Keyspace => keyspace;

    public long Acknowledged { get; private set; }

    public long Failed { get; private set; }

    public long Reads { get; private set; }

    public long RowsCompared { get; private set; }

    public List<string> Violations { get; } = [];

    public Task StepAsync(Random random)
    {
        long key = firstKey + random.Next(Keys);
        return random.Next(1000) switch
        {
            < 200 => SetAsync(key, default),
            < 300 => SetAsync(key, SetOptions.ExpireAfter(ShortLife)),
            < 380 => SetAsync(key, SetOptions.IfAbsent),
            < 500 => DeleteAsync(key),
            < 750 => callers.OutcomeAsync(keyspace.EvictAsync(key).AsTask()),
            < 997 => callers.OutcomeAsync(GetAsync(key)),
            _ => FlushAndCheckAsync(),
        };
    }

    /// <summary>Compares all rows with Grid's values. The keyspace must have been flushed after the last write.</summary>
    public async Task CompareAsync(CancellationToken cancellation)
    {
        foreach ((long key, long row) in await ReadRowsAsync(cancellation))
        {
            long value = await GetAsync(key);
            if (row != value)
                Report(key, $"after the last flush, the row has {row} and Grid has {value}");
        }

        RowsCompared += Keys;
    }

    /// <summary>Returns whether a direct query failed because the database is down.</summary>
    public static bool IsOutage(Exception failure) => failure is DbException or OperationCanceledException || failure.InnerException is DbException;

    private RowModel ModelOf(long key) => _models[key - firstKey];

    private async Task SetAsync(long key, SetOptions options)
    {
        RowModel model = ModelOf(key);
        long number = ++_lastNumber;
        Task<SetResult> call = keyspace.SetAsync(key, new Item(key, number, "chaos"), options).AsTask();
        HistoryOutcome outcome = await callers.OutcomeAsync(call);
        if (outcome == HistoryOutcome.Done && options.When == SetWhen.Absent)
        {
            bool isApplied = (await call).Applied;
            if (isApplied ? !model.Allows(RowModel.Absent) : !model.MayExist())
                Report(key, $"a set if absent was {(isApplied ? "" : "not ")}applied to {model}");
            if (!isApplied)
                return;
        }

        Record(model, number, outcome);
    }

    private async Task DeleteAsync(long key) =>
        Record(ModelOf(key), RowModel.Absent, await callers.OutcomeAsync(keyspace.DeleteAsync(key).AsTask()));

    private void Record(RowModel model, long value, HistoryOutcome outcome)
    {
        model.Write(value, outcome);
        if (outcome == HistoryOutcome.Done)
            Acknowledged++;
        else
            Failed++;
    }

    private async Task<long> GetAsync(long key)
    {
        long value = (await keyspace.GetAsync(key)).TryGet(out Item? item) ? item.Number : RowModel.Absent;
        string expected = ModelOf(key).ToString();
        if (!ModelOf(key).Observe(value))
            Report(key, $"a get returned {value} instead of {expected}");
        Reads++;
        return value;
    }

    private async Task FlushAndCheckAsync()
    {
        using CancellationTokenSource deadline = new(FlushTimeout);
        try
        {
            await keyspace.FlushAsync(deadline.Token);
            foreach ((long key, long row) in await ReadRowsAsync(deadline.Token))
            {
                if (!ModelOf(key).Allows(row))
                    Report(key, $"after a flush, the row has {row} instead of {ModelOf(key)}");
            }

            RowsCompared += Keys;
        }
        catch (GridCommandException rejected)
        {
            Report(firstKey, $"a flush failed although all values are valid: {rejected.Message}");
        }
        catch (Exception failure) when (failure is GridException || IsOutage(failure))
        {
            // A fault is in progress. The final comparison does not tolerate this.
            return;
        }
    }

    private async Task<IEnumerable<(long Key, long Row)>> ReadRowsAsync(CancellationToken cancellation)
    {
        await using ItemContext context = database.Open();
        long first = firstKey;
        Dictionary<long, long> rows = await context.Items.AsNoTracking()
            .Where(item => item.Id >= first && item.Id < first + Keys)
            .ToDictionaryAsync(static item => item.Id, static item => item.Number, cancellation);
        return Enumerable.Range(0, Keys).Select(offset => (first + offset, rows.GetValueOrDefault(first + offset, RowModel.Absent)));
    }

    private void Report(long key, string violation)
    {
        if (Violations.Count < MaxViolations)
            Violations.Add($"{DateTimeOffset.Now:HH:mm:ss.fff} key {key}: {violation} ({RowModel.Absent} is absent)");
    }
}
