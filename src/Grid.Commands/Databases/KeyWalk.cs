using Grid.Formats.Operations;

namespace Grid.Commands.Databases;

/// <summary>Chooses the pages of keys that KEYS, SCAN and RANDOMKEY read. The Redis port and the engine each read them in their own way.</summary>
/// <remarks>
/// <para>
/// A method enumerates the index of each page's shard. For each, the caller reads the page at <see cref="Position"/>, adds its keys to
/// <see cref="Found"/>, and sets the next position and <see cref="Conversions"/>.
/// </para>
/// <para>
/// A conversion moves keys to shards that a walk has already passed, so the walk then starts over. Each restart needs another conversion.
/// </para>
/// </remarks>
/// <typeparam name="T">The type of a key.</typeparam>
/// <param name="shards">The number of shards.</param>
internal sealed class KeyWalk<T>(int shards)
{
    public List<T> Found { get; } = [];

    /// <summary>The lowest hash that remains in the shard, or 0 at its start and its end.</summary>
    public ulong Position { get; set; }

    /// <summary>The <see cref="KeyspaceRouting.Conversions"/> of the shard of the last page.</summary>
    public long Conversions { get; set; }

    /// <summary>The cursor after <see cref="Scan"/>, which is 0 after the last shard.</summary>
    public long Cursor { get; private set; }

    /// <summary>Visits all keys.</summary>
    /// <param name="onRestart">Discards the keys that the caller has taken from <see cref="Found"/>.</param>
    public IEnumerable<int> All(Action? onRestart = null)
    {
        long? conversions = null;
        for (int shard = 0; shard < shards;)
        {
            yield return shard;
            conversions ??= Conversions;

            // A shard reports fewer if it has yet to learn of a conversion, which then can't have moved this keyspace's keys.
            if (Conversions > conversions)
            {
                conversions = Conversions;
                shard = Restart();
                onRestart?.Invoke();
            }
            else if (Position == 0)
            {
                shard++;
            }
        }
    }

    /// <summary>Visits the keys of one reply to SCAN.</summary>
    public IEnumerable<int> Scan(KeyScan scan)
    {
        long? conversions = null;
        int shard = scan.Shard;
        ulong start = Position = scan.Position;
        while (shard < shards)
        {
            yield return shard;
            bool hasMoved = conversions is null ? !scan.IsValidAfter(Conversions) : Conversions > conversions;
            conversions = Math.Max(conversions ?? 0, Conversions);
            if (hasMoved)
            {
                shard = Restart();
                start = 0;
            }
            else if (Position == 0)
            {
                shard++;
                start = 0;
                if (Found.Count >= scan.Count)
                    break;
            }
            else if (KeyScan.CanStop(start, Position))
            {
                break;
            }
        }

        Cursor = KeyScan.CursorOf(shard, shards, Position, conversions ?? 0);
    }

    /// <summary>Visits the keys that follow a random position, in the first shard from <paramref name="first"/> on that has any.</summary>
    public IEnumerable<int> Sample(int first, ulong start)
    {
        for (int visited = 0; visited < shards && Found.Count == 0; visited++)
        {
            int shard = (first + visited) % shards;
            Position = start;
            yield return shard;
            for (Position = 0; Found.Count == 0;)
            {
                yield return shard;
                if (Position == 0)
                    break;
            }
        }
    }

    /// <returns>The first shard.</returns>
    private int Restart()
    {
        Found.Clear();
        Position = 0;
        return 0;
    }
}
