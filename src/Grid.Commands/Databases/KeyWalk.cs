namespace Grid.Commands.Databases;

/// <summary>Chooses the pages of keys that KEYS, SCAN and RANDOMKEY read. The Redis port and the engine each read them in their own way.</summary>
/// <remarks>
/// A method enumerates the index of each page's shard. For each, the caller reads the page at <see cref="Position"/>, adds its keys to
/// <see cref="Found"/>, and sets the next position.
/// </remarks>
/// <typeparam name="T">The type of a key.</typeparam>
/// <param name="shards">The number of shards.</param>
internal sealed class KeyWalk<T>(int shards)
{
    public List<T> Found { get; } = [];

    /// <summary>The lowest hash that remains in the shard, or 0 at its start and its end.</summary>
    public ulong Position { get; set; }

    /// <summary>The cursor after <see cref="Scan"/>, which is 0 after the last shard.</summary>
    public long Cursor { get; private set; }

    /// <summary>Visits all keys.</summary>
    public IEnumerable<int> All()
    {
        for (int shard = 0; shard < shards; shard += Position == 0 ? 1 : 0)
            yield return shard;
    }

    /// <summary>Visits the keys of one reply to SCAN.</summary>
    public IEnumerable<int> Scan(KeyScan scan)
    {
        int shard = scan.Shard;
        for (Position = scan.Position; shard < shards && Found.Count < scan.Count; shard++)
        {
            ulong start = Position;
            do
                yield return shard;
            while (!KeyScan.CanStop(start, Position));
            if (Position != 0)
                break;
        }

        Cursor = KeyScan.CursorOf(shard, shards, Position);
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
}
