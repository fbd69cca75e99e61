using Grid.Replication.Disk;

namespace Grid;

/// <summary>Thrown by every disk operation after a simulated power loss.</summary>
internal sealed class PowerLostException() : Exception("The power is gone.");

/// <summary>
/// A folder on a worst-case disk. After a power loss, any part of the unflushed data and any of the unflushed file names may survive. A
/// test can make any call fail, run out of space, stall or lose power.
/// </summary>
internal sealed class SimFolder : IDiskFolder
{
    /// <summary>The unit that the disk writes atomically.</summary>
    private const int SectorBytes = 64;

    /// <summary>The number of preallocated zero bytes after the end of a log.</summary>
    private const int ReservedBytes = 150;

    private readonly SimRandom _random;
    private readonly Dictionary<string, SimFile> _names = [];
    private Dictionary<string, SimFile> _namesOnDisk = [];

    /// <summary>Creates an empty folder that draws its faults from <paramref name="random"/>.</summary>
    public SimFolder(SimRandom random) => _random = random;

    /// <summary>The number of mutating calls so far.</summary>
    public int Calls { get; private set; }

    /// <summary>The number of the call at which power is lost, or 0 for never.</summary>
    public int PowerEndsAt { get; set; }

    /// <summary>The probability that a call fails.</summary>
    public double FailureChance { get; set; }

    /// <summary>The number of flushes and renames that have failed by chance.</summary>
    public int FailedFlushes { get; private set; }

    /// <summary>The capacity in bytes.</summary>
    public long BytesMax { get; set; } = long.MaxValue;

    /// <inheritdoc/>
    public long? FreeBytes => BytesMax == long.MaxValue ? null : BytesMax - Bytes;

    /// <summary>A hook that runs before each mutating call. It may block or throw.</summary>
    public Action<string>? Before { get; set; }

    /// <summary>Called before a file is opened for reading.</summary>
    public Action<string>? BeforeRead { get; set; }

    /// <summary>Whether power has been lost.</summary>
    public bool IsDark { get; private set; }

    /// <summary>The total size of all files in bytes.</summary>
    public long Bytes => _names.Values.Distinct().Sum(static file => (long)file.Contents.Count);

    public IReadOnlyList<string> List()
    {
        ThrowIfDark();
        return [.. _names.Keys.Order(StringComparer.Ordinal)];
    }

    public IDiskFile Create(string name) => Create(name, isLog: false);

    public IDiskFile CreateLog(string name) => Create(name, isLog: true);

    private OpenFile Create(string name, bool isLog)
    {
        Call($"create {name}");
        if (_names.ContainsKey(name))
            throw new IOException($"{name} is there.");
        SimFile file = new() { IsLog = isLog };
        _names.Add(name, file);
        return new OpenFile(this, file, name);
    }

    public Stream OpenRead(string name)
    {
        BeforeRead?.Invoke(name);
        ThrowIfDark();
        return _names.TryGetValue(name, out SimFile? file) ? new MemoryStream([.. file.Contents, .. new byte[file.Room]], writable: false) : throw new FileNotFoundException($"{name} is not there.");
    }

    public void Rename(string from, string to)
    {
        Call($"rename {from} to {to}");
        if (!_names.Remove(from, out SimFile? file))
            throw new FileNotFoundException($"{from} is not there.");
        _names[to] = file;
        file.HasStarted();
    }

    public void Delete(string name)
    {
        Call($"delete {name}");
        _names.Remove(name);
    }

    public void Flush(string name)
    {
        Call($"flush {name}");
        _names[name].Flush();
    }

    public void Flush()
    {
        Call("flush names");
        _namesOnDisk = new Dictionary<string, SimFile>(_names);
    }

    /// <summary>
    /// Returns the folder as the next process sees it. Unless power was lost, the operating system still writes unflushed data.
    /// </summary>
    public SimFolder Next(bool powerWasLost)
    {
        SimFolder next = new(_random);
        if (powerWasLost)
        {
            Dictionary<SimFile, SimFile> survivors = [];
            foreach (string name in _names.Keys.Union(_namesOnDisk.Keys).Order(StringComparer.Ordinal))
            {
                SimFile? file = (_random.Chance(0.5) ? _names : _namesOnDisk).GetValueOrDefault(name);
                if (file is null)
                    continue;
                if (!survivors.TryGetValue(file, out SimFile? survivor))
                    survivors.Add(file, survivor = file.AfterPowerLoss(_random));
                next._names.Add(name, survivor);
            }

            next._namesOnDisk = new Dictionary<string, SimFile>(next._names);
            return next;
        }

        foreach ((string name, SimFile file) in _names)
            next._names.Add(name, file);
        next._namesOnDisk = new Dictionary<string, SimFile>(_namesOnDisk);
        return next;
    }

    /// <summary>Flips a flushed bit in an existing file, at a position where a crash cannot explain the corruption.</summary>
    /// <returns>The location of the bit.</returns>
    public string? Flip()
    {
        string name = _random.Pick(List());
        SimFile file = _names[name];
        if (file.Proven == 0)
            return null;
        int at = _random.Below(file.Proven);
        file.Contents[at] ^= (byte)(1 << _random.Below(8));
        return $"{name} at {at}";
    }

    private void ThrowIfDark()
    {
        if (IsDark)
            throw new PowerLostException();
    }

    private void Call(string what)
    {
        ThrowIfDark();
        Before?.Invoke(what);
        if (++Calls == PowerEndsAt)
        {
            IsDark = true;
            throw new PowerLostException();
        }

        if (!_random.Chance(FailureChance))
            return;
        if (what.StartsWith("flush", StringComparison.Ordinal) || what.StartsWith("rename", StringComparison.Ordinal))
            FailedFlushes++;
        throw new IOException($"The disk fails to {what}.");
    }

    private sealed class SimFile
    {
        public List<byte> Contents { get; } = [];

        /// <summary>Whether the file has preallocated space after its data, while it is open and after a crash.</summary>
        public bool IsLog { get; init; }

        /// <summary>The number of zero bytes after the data.</summary>
        public int Room { get; set; }

        /// <summary>The number of bytes flushed to disk.</summary>
        public int Flushed { get; private set; }

        /// <summary>The number of bytes flushed before the last write. A reader of that write knows that they were durable.</summary>
        public int Proven { get; private set; }

        /// <summary>
        /// Marks the flushed bytes as proven. A file is intact when it gets its name, so a crash cannot explain corruption in them.
        /// </summary>
        public void HasStarted() => Proven = Flushed;

        public void Flush()
        {
            if (Flushed < Contents.Count)
                Proven = Flushed;
            Flushed = Contents.Count;
        }

        /// <summary>Returns the file with a random part of its unflushed data.</summary>
        public SimFile AfterPowerLoss(SimRandom random)
        {
            SimFile survivor = new() { Flushed = Flushed, Proven = Proven, IsLog = IsLog, Room = IsLog ? ReservedBytes : 0 };
            survivor.Contents.AddRange(Contents.Take(Flushed));
            int length = random.Between(Flushed, Contents.Count);
            while (survivor.Contents.Count < length)
            {
                int bytes = Math.Min(SectorBytes, length - survivor.Contents.Count);
                survivor.Contents.AddRange(random.Chance(0.7) ? Contents.Skip(survivor.Contents.Count).Take(bytes) : new byte[bytes]);
            }

            survivor.Flushed = length;
            return survivor;
        }
    }

    private sealed class OpenFile(SimFolder folder, SimFile file, string name) : IDiskFile
    {
        public long Length => file.Contents.Count;

        public void Append(ReadOnlySpan<byte> bytes)
        {
            int part = folder._random.Below(bytes.Length + 1);
            try
            {
                folder.Call($"append to {name}");
                if (folder.Bytes + bytes.Length > folder.BytesMax)
                {
                    part = (int)Math.Clamp(folder.BytesMax - folder.Bytes, 0, part);
                    throw new IOException("No space is left on the disk.");
                }

                part = bytes.Length;
            }
            finally
            {
                file.Contents.AddRange(bytes[..part]);
            }
        }

        public void Flush()
        {
            folder.Call($"flush {name}");
            file.Flush();
            file.Room = file.IsLog ? ReservedBytes : 0;
        }

        public void Dispose()
        {
            if (!folder.IsDark)
                file.Room = 0;
        }
    }
}
