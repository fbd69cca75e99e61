using System.Diagnostics;
using Grid.Client.Serialization;
using Grid.Formats.Commands;

namespace Grid.Client.Keyspaces;

/// <summary>Completes an increment that the shard rejected because the number is in its serializer's format instead of decimal text.</summary>
/// <remarks>
/// The client adds to the number and writes it back in the same format, which clients of every version read, on the condition that the
/// entry is unchanged.
/// </remarks>
/// <param name="keyspace">The keyspace's name.</param>
/// <param name="form">The encoding of the values.</param>
/// <param name="read">Reads the value, which is null if there is none, and a version of its entry that is not newer.</param>
/// <param name="tryWrite">Writes a value if the entry still has a version.</param>
internal sealed class SerializedCounter<T>(
    string keyspace, Form<T> form, Func<ValueTask<(byte[]? Value, ulong Version)>> read, Func<T, ulong, ValueTask<bool>> tryWrite)
{
    /// <summary>Increments of one key take turns within a process, because all but one of them would fail their condition.</summary>
    private static readonly SemaphoreSlim[] Turns = [.. Enumerable.Range(0, 64).Select(static _ => new SemaphoreSlim(1))];

    /// <summary>Increments the serialized number.</summary>
    /// <param name="key">The entry's key.</param>
    /// <param name="add">Returns the new value and the result.</param>
    /// <param name="timeout">The time after which no further attempt starts.</param>
    /// <param name="token">Cancels the call.</param>
    /// <returns>The result, or null if the value is not a serialized number, in which case the shard decides.</returns>
    /// <exception cref="GridCounterException">The sum cannot be stored or returned.</exception>
    /// <exception cref="GridTimeoutException">Other writers kept changing the entry.</exception>
    public async ValueTask<TResult?> TryIncrementAsync<TResult>(
        GridKey key, Func<T, (T Sum, TResult Result)> add, TimeSpan timeout, CancellationToken token)
        where TResult : struct
    {
        long began = Stopwatch.GetTimestamp();
        SemaphoreSlim turn = Turns[(uint)HashCode.Combine(keyspace, key) % Turns.Length];
        if (!await turn.WaitAsync(timeout, token).ConfigureAwait(false))
            throw Contended();
        try
        {
            do
            {
                (bool isDone, TResult? result) = await AttemptAsync(add).ConfigureAwait(false);
                if (isDone)
                    return result;
            }
            while (Stopwatch.GetElapsedTime(began) < timeout);
            throw Contended();
        }
        finally
        {
            turn.Release();
        }
    }

    /// <summary>Makes one attempt, which is enough where no other writer can interfere.</summary>
    /// <inheritdoc cref="TryIncrementAsync" path="/exception[1]"/>
    public async ValueTask<(bool IsDone, TResult? Result)> AttemptAsync<TResult>(Func<T, (T Sum, TResult Result)> add)
        where TResult : struct
    {
        (byte[]? stored, ulong version) = await read().ConfigureAwait(false);
        if (stored is null || NumberText.TryParse(stored, out double _) || !TryDecode(stored, out T value))
            return (true, null);
        try
        {
            (T sum, TResult result) = add(value);
            return (await tryWrite(sum, version).ConfigureAwait(false), result);
        }
        catch (ArithmeticException failure)
        {
            throw new GridCounterException($"A number in keyspace '{keyspace}' was not incremented. {failure.Message}", failure) { Keyspace = keyspace };
        }
    }

    private bool TryDecode(byte[] stored, out T value)
    {
        try
        {
            value = form.Read(stored);
            return true;
        }
        catch (Exception failure) when (failure is not OutOfMemoryException)
        {
            // Each serializer has its own exceptions.
            value = default!;
            return false;
        }
    }

    private GridTimeoutException Contended() => new(
        $"A {typeof(T).Name} in keyspace '{keyspace}' was not incremented before the timeout, because other writers kept changing its entry. " +
        "For a busy counter, use long values or let the first increment create it.")
    { Keyspace = keyspace };
}
