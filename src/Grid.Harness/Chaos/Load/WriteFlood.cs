using System.Globalization;
using System.Text;
using Grid.Client;

namespace Grid.Harness.Chaos.Load;

/// <summary>
/// Generates more writes than a history can hold. Each key has one writer of increasing numbers, so a read must return a number between the
/// last one acknowledged and the last one attempted.
/// </summary>
internal sealed class WriteFlood : IAsyncDisposable
{
    private const int Keys = 4000;
    private const int ReadEvery = 16;
    private const int WrongKept = 20;
    private const int LastReaders = 64;

    /// <summary>The time after which a call counts as hung. It is much longer than the call timeout.</summary>
    private static readonly TimeSpan EndTime = TimeSpan.FromSeconds(30);

    private readonly CancellationTokenSource _stop = new();
    private readonly long[] _acknowledged = new long[Keys];
    private readonly long[] _tried = new long[Keys];
    private readonly List<string> _wrong = [];
    private readonly Task[] _writers;
    private long _writes;
    private long _failed;

    /// <summary>Starts the writers.</summary>
    public WriteFlood(IReadOnlyList<HarnessClient> clients, string keyspace, int rate, Durability durability)
    {
        TimeSpan period = TimeSpan.FromSeconds((double)Keys / rate);
        CallOptions options = new() { Durability = durability };
        _writers = [.. Enumerable.Range(0, Keys).Select(key => Task.Run(() => WriteAsync(clients[key % clients.Count].Grid.GetKeyspace(keyspace), key, period, options, _stop.Token)))];
    }

    /// <summary>The number of acknowledged writes.</summary>
    public long Writes => Volatile.Read(ref _writes);

    /// <summary>The number of writes and reads that failed or have an unknown outcome.</summary>
    public long Failed => Volatile.Read(ref _failed);

    /// <summary>The first reads that returned an impossible value.</summary>
    public IReadOnlyList<string> Wrong
    {
        get
        {
            lock (_wrong)
                return [.. _wrong];
        }
    }

    /// <summary>Stops the writers after their current calls.</summary>
    /// <returns>Null, or a description of hung calls, which indicate a bug in the client.</returns>
    public async Task<string?> StopAsync()
    {
        await _stop.CancelAsync();
        Task all = Task.WhenAll(_writers);
        await all.WaitAsync(EndTime).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!all.IsCompleted)
            return string.Create(CultureInfo.InvariantCulture, $"{_writers.Count(static writer => !writer.IsCompleted)} flood calls did not complete within {EndTime.TotalSeconds} s");
        await all;
        return null;
    }

    /// <summary>Reads every key. The reads are concurrent, because each key of an unavailable shard takes a full timeout.</summary>
    public Task ReadAllAsync(HarnessClient client, string keyspace, CancellationToken cancellation)
    {
        IKeyspace all = client.Grid.GetKeyspace(keyspace);
        ParallelOptions readers = new() { MaxDegreeOfParallelism = LastReaders, CancellationToken = cancellation };
        return Parallel.ForEachAsync(Enumerable.Range(0, Keys), readers, async (key, _) => await ReadAsync(all, key));
    }

    public async ValueTask DisposeAsync()
    {
        await StopAsync();
        _stop.Dispose();
    }

    private async Task WriteAsync(IKeyspace keyspace, int key, TimeSpan period, CallOptions options, CancellationToken stop)
    {
        // At low rates the delays are long, so stopping cancels them.
        await Task.Delay(period * ((double)key / Keys), stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        while (!stop.IsCancellationRequested)
        {
            Task pause = Task.Delay(period, stop);
            long number = ++_tried[key];
            try
            {
                await keyspace.SetAsync(KeyOf(key), Encoding.ASCII.GetBytes(number.ToString(CultureInfo.InvariantCulture)), default, options, CancellationToken.None).ConfigureAwait(false);
                _acknowledged[key] = number;
                Interlocked.Increment(ref _writes);
            }
            catch (Exception)
            {
                // The write counts as attempted but not acknowledged. The recorded callers report unexpected exception types.
                Interlocked.Increment(ref _failed);
            }

            if (number % ReadEvery == 0)
                await ReadAsync(keyspace, key).ConfigureAwait(false);
            await pause.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task ReadAsync(IKeyspace keyspace, int key)
    {
        byte[]? found;
        try
        {
            found = await keyspace.GetAsync(KeyOf(key)).ConfigureAwait(false);
        }
        catch (Exception)
        {
            // A failed read proves nothing.
            Interlocked.Increment(ref _failed);
            return;
        }

        string there = found is null ? "0" : Encoding.ASCII.GetString(found);
        if (long.TryParse(there, NumberStyles.None, CultureInfo.InvariantCulture, out long number) && number >= _acknowledged[key] && number <= _tried[key])
            return;
        lock (_wrong)
        {
            if (_wrong.Count < WrongKept)
                _wrong.Add(string.Create(CultureInfo.InvariantCulture, $"flood:{key}: acknowledged {_acknowledged[key]}, attempted {_tried[key]}, read {there}"));
        }
    }

    private static byte[] KeyOf(int key) => Encoding.ASCII.GetBytes(string.Create(CultureInfo.InvariantCulture, $"flood:{key}"));
}
