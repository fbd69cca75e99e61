using Grid.Client.Operations;

namespace Grid.Client.Keyspaces;

/// <summary>Serves a multi-key read from the local copies or a cache where possible, and from the primaries otherwise.</summary>
internal static class LocalMany
{
    /// <summary>Reads each key.</summary>
    /// <param name="calls">The keyspace.</param>
    /// <param name="keys">The validated keys.</param>
    /// <param name="call">A get or peek. Its token cancels the requests to the primaries.</param>
    /// <param name="stalenessMs">The maximum staleness, or 0 for linearizable reads.</param>
    public static ValueTask<T[]> Read<T>(KeyspaceCalls calls, ReadOnlySpan<ReadOnlyMemory<byte>> keys, in ManyCall<T> call, int stalenessMs)
    {
        T[] results = new T[keys.Length];
        List<int>? missing = null;
        List<GridFailure>? failures = null;
        for (int i = 0; i < keys.Length; i++)
        {
            try
            {
                if (!calls.TryReadLocally(call.Kind, keys[i].Span, call.Settings, stalenessMs, call.Reader, null, out results[i]))
                    (missing ??= []).Add(i);
            }
            catch (GridSerializationException bad) when (call.Unreadable is not null)
            {
                results[i] = call.Unreadable(bad);
            }
            catch (GridException failure)
            {
                (failures ??= []).Add(new GridFailure(i, failure));
            }
        }

        if (missing is null && failures is null)
            return new(results);
        if (missing is null)
            return ValueTask.FromException<T[]>(Failed(calls, results.Length, failures!));
        ReadOnlyMemory<byte>[] rest = new ReadOnlyMemory<byte>[missing.Count];
        for (int i = 0; i < rest.Length; i++)
            rest[i] = keys[missing[i]];
        ManyCall<T> remote = call with { Observer = stalenessMs > 0 ? calls.Near?.BeginFill(call.Kind, rest, stalenessMs) : null };
        return FillAsync(calls, results, missing, calls.ManyAtPrimaries(rest, remote), failures);
    }

    private static async ValueTask<T[]> FillAsync<T>(KeyspaceCalls calls, T[] results, List<int> missing, ValueTask<T[]> rest, List<GridFailure>? failures)
    {
        try
        {
            T[] found = await rest.ConfigureAwait(false);
            for (int i = 0; i < found.Length; i++)
                results[missing[i]] = found[i];
        }
        catch (GridManyException some)
        {
            (failures ??= []).AddRange(some.Failures.Select(failure => new GridFailure(missing[failure.Index], failure.Error)));
        }

        return failures is null ? results : throw Failed(calls, results.Length, failures);
    }

    private static GridManyException Failed(KeyspaceCalls calls, int count, List<GridFailure> failures)
    {
        failures.Sort(static (a, b) => a.Index.CompareTo(b.Index));
        return GridManyException.Of(calls.Name, count, writes: false, failures);
    }
}
