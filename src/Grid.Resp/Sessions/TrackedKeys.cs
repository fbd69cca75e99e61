using System.Text;
using Grid.Storage.Retention;

namespace Grid.Resp.Sessions;

/// <summary>The keys of one database that clients may have cached. Not thread-safe.</summary>
/// <param name="budget">The budget for all databases.</param>
internal sealed class TrackedKeys(RetentionBudget budget)
{
    /// <summary>The approximate memory beyond which keys are invalidated although they haven't changed.</summary>
    public const long MaxBytes = 64 << 20;

    private const int BytesPerReader = 64;

    private readonly Dictionary<string, HashSet<Tracker>> _readers = new(StringComparer.Ordinal);

    /// <summary>The keys in the order of their first read. A key stays until it is evicted, even without readers.</summary>
    private readonly Queue<string> _order = new();

    private long Bytes
    {
        get;
        set
        {
            budget.Resize(field, value);
            field = value;
        }
    }

    /// <summary>Records that a client has read a key.</summary>
    /// <returns>False if that was known.</returns>
    public bool Add(ReadOnlySpan<byte> key, Tracker reader)
    {
        string name = Encoding.Latin1.GetString(key);
        if (!_readers.TryGetValue(name, out HashSet<Tracker>? readers))
        {
            _readers[name] = readers = [];
            _order.Enqueue(name);
            Bytes += SizeOf(name);
        }

        bool isNew = readers.Add(reader);
        Bytes += isNew ? BytesPerReader : 0;
        return isNew;
    }

    /// <summary>Returns a copy of the clients that have read a key.</summary>
    public Tracker[] ReadersOf(ReadOnlySpan<byte> key) =>
        _readers.Count > 0 && _readers.TryGetValue(Encoding.Latin1.GetString(key), out HashSet<Tracker>? readers) ? [.. readers] : [];

    /// <summary>Forgets that one client has read a key.</summary>
    /// <returns>False if it hadn't.</returns>
    public bool Remove(ReadOnlySpan<byte> key, Tracker reader)
    {
        bool hasRead = _readers.GetValueOrDefault(Encoding.Latin1.GetString(key))?.Remove(reader) == true;
        Bytes -= hasRead ? BytesPerReader : 0;
        return hasRead;
    }

    /// <summary>Forgets the reads of all other clients.</summary>
    public void Retain(HashSet<Tracker> clients)
    {
        foreach (HashSet<Tracker> readers in _readers.Values)
            Bytes -= (long)readers.RemoveWhere(reader => !clients.Contains(reader)) * BytesPerReader;
    }

    /// <summary>Forgets the oldest key if there are too many.</summary>
    public bool TryEvict(out byte[] key, out IReadOnlyCollection<Tracker> readers)
    {
        (key, readers) = ([], []);
        if (Bytes <= MaxBytes && !budget.IsExceededBy(Bytes))
            return false;
        string oldest = _order.Dequeue();
        Bytes -= SizeOf(oldest);
        key = Encoding.Latin1.GetBytes(oldest);
        _readers.Remove(oldest, out HashSet<Tracker>? removed);
        readers = removed!;
        Bytes -= (long)readers.Count * BytesPerReader;
        return true;
    }

    /// <summary>Forgets all keys, and returns the clients that have read any.</summary>
    public HashSet<Tracker> Clear()
    {
        HashSet<Tracker> readers = [.. _readers.Values.SelectMany(static readers => readers)];
        _readers.Clear();
        _order.Clear();
        Bytes = 0;
        return readers;
    }

    private static long SizeOf(string key) => (2L * key.Length) + 256;
}
