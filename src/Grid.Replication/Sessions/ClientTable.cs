using System.Collections;
using System.Runtime.CompilerServices;
using Grid.Storage;

namespace Grid.Replication.Sessions;

/// <summary>Maps client IDs to their state in one shard. Unlike a dictionary, it can prefetch an entry without the shard's lock.</summary>
/// <remarks>
/// Each client returns to a shard so seldom that its state has left the CPU's cache. The table uses linear probing, and is at most half
/// full. Not thread-safe, except for the methods that prefetch.
/// </remarks>
/// <typeparam name="T">The state of a client.</typeparam>
internal sealed class ClientTable<T> : IEnumerable<(ulong Client, T State)>
    where T : class
{
    private const int MinSlots = 4;

    /// <summary>2^64 divided by the golden ratio, which spreads IDs that differ in only a few bits.</summary>
    private const ulong Multiplier = 0x9E3779B97F4A7C15;

    private Slot[] _slots = new Slot[MinSlots];

    public int Count { get; private set; }

    public IEnumerable<T> States => this.Select(static entry => entry.State);

    /// <summary>Returns a client's state, or null if it has none.</summary>
    public T? Find(ulong client) => _slots[IndexOf(_slots, client)].State;

    /// <summary>Adds a client's state, or returns false if it already has one.</summary>
    public bool TryAdd(ulong client, T state)
    {
        if (Find(client) is not null)
            return false;
        if (2 * (Count + 1) > _slots.Length)
            Grow();
        _slots[IndexOf(_slots, client)] = new Slot(client, state);
        Count++;
        return true;
    }

    /// <summary>Removes a client's state, or returns false if it has none.</summary>
    public bool Remove(ulong client)
    {
        int gap = IndexOf(_slots, client);
        if (_slots[gap].State is null)
            return false;

        // A search ends at an empty slot, so the entries whose search passes the gap move into it.
        int mask = _slots.Length - 1;
        for (int next = (gap + 1) & mask; _slots[next].State is not null; next = (next + 1) & mask)
        {
            int distanceFromHome = (next - HomeOf(_slots, _slots[next].Client)) & mask;
            if (distanceFromHome < ((next - gap) & mask))
                continue;
            _slots[gap] = _slots[next];
            gap = next;
        }

        _slots[gap] = default;
        Count--;
        return true;
    }

    public void Clear()
    {
        _slots = new Slot[MinSlots];
        Count = 0;
    }

    /// <summary>Prefetches the slot at which the search for a client starts.</summary>
    public void PrefetchSlot(ulong client)
    {
        Slot[] slots = _slots;
        CacheHints.Prefetch(ref Unsafe.As<Slot, byte>(ref slots[HomeOf(slots, client)]), lines: 1);
    }

    /// <summary>Prefetches a client's state. Call <see cref="PrefetchSlot"/> some time earlier.</summary>
    public void PrefetchState(ulong client, int lines)
    {
        Slot[] slots = _slots;
        CacheHints.PrefetchObject(slots[IndexOf(slots, client)].State, lines);
    }

    public IEnumerator<(ulong Client, T State)> GetEnumerator()
    {
        foreach (Slot slot in _slots)
        {
            if (slot.State is not null)
                yield return (slot.Client, slot.State);
        }
    }

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();

    private static int HomeOf(Slot[] slots, ulong client) => (int)Math.BigMul(client * Multiplier, (ulong)slots.Length, out _);

    /// <summary>Returns the slot of a client, or the empty slot that it would get.</summary>
    private static int IndexOf(Slot[] slots, ulong client)
    {
        int index = HomeOf(slots, client);
        while (slots[index].State is not null && slots[index].Client != client)
            index = (index + 1) & (slots.Length - 1);
        return index;
    }

    private void Grow()
    {
        Slot[] larger = new Slot[2 * _slots.Length];
        foreach ((ulong client, T state) in this)
            larger[IndexOf(larger, client)] = new Slot(client, state);
        _slots = larger;
    }

    private readonly record struct Slot(ulong Client, T? State);
}
