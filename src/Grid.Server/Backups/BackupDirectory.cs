using System.Buffers;
using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using System.Text;
using Grid.Server.Backups.Stores;

namespace Grid.Server.Backups;

/// <summary>
/// Manages the backups in a store. A manifest is written after all of its files and deleted before them, and those files are never
/// modified, so the last backup is intact after a crash at any point.
/// </summary>
/// <remarks>
/// Object storage has no lock. There, a writer claims its backup's number, and can commit only while no higher number is claimed. The
/// unreferenced files of all lower numbers are therefore garbage.
/// </remarks>
internal sealed class BackupDirectory(IBackupStore store)
{
    private const int ManifestBytesMax = 256 << 20;
    private const int ManifestPieceBytes = 128 << 10;
    private const int ManifestsAtATime = 16;

    /// <summary>The manifests that have been read. A continuous backup applies its retention to thousands, again and again.</summary>
    private readonly ConcurrentDictionary<int, BackupManifest> _manifests = new();
    private int _claimed;
    private bool _hasReportedRefusal;

    public IBackupStore Store => store;

    /// <summary>Receives a clause about each limitation of the store that does not prevent backups.</summary>
    public Action<string> Warn { get; init; } = static _ => { };

    /// <summary>Returns the numbers of the backups that have a manifest, newest first.</summary>
    public async Task<IReadOnlyList<int>> NumbersAsync(CancellationToken cancellation) =>
        [.. (await ListManifestsAsync(cancellation)).Select(BackupNames.NumberOf).OfType<int>().OrderDescending()];

    /// <summary>Returns whether the store contains any backup data files, complete or not.</summary>
    public async Task<bool> HasDataAsync(CancellationToken cancellation) =>
        (await store.ListAsync(BackupNames.DataPrefix, cancellation)).Any(static name => BackupNames.WriterOf(name) is not null);

    /// <summary>Reads the manifest of a backup.</summary>
    /// <exception cref="BackupException">The manifest is missing or invalid.</exception>
    public async Task<BackupManifest> ReadAsync(int number, CancellationToken cancellation)
    {
        string name = BackupNames.Manifest(number);
        ArrayBufferWriter<byte> text = new();
        await foreach (ArraySegment<byte> piece in ReadPiecesAsync(name, ManifestPieceBytes, cancellation))
        {
            text.Write<byte>(piece);
            if (text.WrittenCount > ManifestBytesMax)
                throw new BackupException($"{name} is too large to be a manifest");
        }

        BackupManifest manifest = ManifestText.Read(Encoding.UTF8.GetString(text.WrittenSpan), name);
        return manifest.Number == number ? manifest : throw new BackupException($"{name} is the manifest of backup {manifest.Number}");
    }

    /// <summary>Reads all manifests.</summary>
    public async Task<BackupList> ReadAllAsync(CancellationToken cancellation)
    {
        IReadOnlyList<int> numbers = await NumbersAsync(cancellation);
        foreach (int deleted in _manifests.Keys.Except(numbers))
            _manifests.TryRemove(deleted, out _);
        ConcurrentDictionary<int, string> problems = new();
        ParallelOptions options = new() { MaxDegreeOfParallelism = store.IsLocal ? 1 : ManifestsAtATime, CancellationToken = cancellation };
        await Parallel.ForEachAsync(numbers.Except(_manifests.Keys), options, async (number, token) =>
        {
            try
            {
                _manifests[number] = await ReadAsync(number, token);
            }
            catch (BackupException unusable)
            {
                problems[number] = unusable.Message;
            }
        });
        return new BackupList([.. _manifests.Values.OrderByDescending(static one => one.Number)], problems);
    }

    /// <summary>Reads a whole file in pieces of at least the given size, except the last. Each is valid until the next.</summary>
    /// <exception cref="BackupException">The file is missing or unreadable.</exception>
    public async IAsyncEnumerable<ArraySegment<byte>> ReadPiecesAsync(
        string name, int pieceBytes, [EnumeratorCancellation] CancellationToken cancellation)
    {
        byte[] piece = ArrayPool<byte>.Shared.Rent(pieceBytes);
        try
        {
            int read = piece.Length;
            for (long offset = 0; read == piece.Length; offset += read)
            {
                read = await ReadRangeAsync(name, offset, piece, cancellation);
                yield return new ArraySegment<byte>(piece, 0, read);
            }
        }
        finally
        {
            ArrayPool<byte>.Shared.Return(piece);
        }
    }

    /// <inheritdoc cref="IBackupStore.ReadAsync" path="/summary"/>
    /// <exception cref="BackupException">The file is missing or unreadable.</exception>
    /// <exception cref="StoreRequestException">The store is unavailable.</exception>
    public async Task<int> ReadRangeAsync(string name, long offset, Memory<byte> buffer, CancellationToken cancellation)
    {
        try
        {
            return await store.ReadAsync(name, offset, buffer, cancellation);
        }
        catch (FileNotFoundException missing)
        {
            throw new BackupException($"{name} is missing", missing);
        }
        catch (IOException failure) when (failure is not StoreRequestException)
        {
            throw new BackupException($"{name} cannot be read: {failure.Message.TrimEnd('.')}", failure);
        }
    }

    /// <summary>Creates a file with unique content. Returns false only if another writer has created it, so it is safe to retry.</summary>
    public async Task<bool> TryCreateAsync(string name, byte[] content, CancellationToken cancellation)
    {
        if (await store.TryCreateAsync(name, content, cancellation))
            return true;
        byte[] stored = new byte[content.Length + 1];
        int read = await store.ReadAsync(name, 0, stored, cancellation);
        return stored.AsSpan(0, read).SequenceEqual(content);
    }

    /// <summary>Returns the number for a new backup. Any backup in progress can no longer commit.</summary>
    /// <exception cref="BackupException">Another backup has just taken the number.</exception>
    public async Task<int> ClaimAsync(CancellationToken cancellation)
    {
        int number = await HighestNumberAsync(cancellation) + 1;
        if (!store.IsLocal && !await TryCreateAsync(BackupNames.Claim(number), Guid.NewGuid().ToByteArray(), cancellation))
            throw Overtaken();
        return _claimed = number;
    }

    /// <summary>Commits a backup by writing its manifest.</summary>
    /// <exception cref="BackupException">Another backup has started, and may have deleted this one's files.</exception>
    public async Task SaveAsync(BackupManifest manifest, CancellationToken cancellation)
    {
        string name = BackupNames.Manifest(manifest.Number);
        byte[] text = Encoding.UTF8.GetBytes(ManifestText.Write(manifest));
        if (await HighestNumberAsync(cancellation) > manifest.Number || !await TryCreateAsync(name, text, cancellation))
            throw Overtaken();

        // A writer that claims its number after this check finds the manifest, and keeps its files.
        if (await HighestNumberAsync(cancellation) > manifest.Number)
        {
            await store.DeleteAsync([name], cancellation);
            throw Overtaken();
        }
    }

    /// <summary>Deletes the given backups, and then all files that no backup needs. Do not call it while writing a backup.</summary>
    /// <returns>The remaining backups.</returns>
    public async Task<BackupList> DeleteAsync(IEnumerable<int> numbers, CancellationToken cancellation)
    {
        await TryDeleteAsync([.. numbers.Select(BackupNames.Manifest)], cancellation);
        BackupList left = await ReadAllAsync(cancellation);

        // An unreadable manifest may come from a newer release, and the files that it needs are unknown.
        if (left.Problems.Count > 0)
            return left;
        int settled = store.IsLocal ? int.MaxValue : left.Numbers.Append(_claimed).Max();
        string[] names = [.. await ListManifestsAsync(cancellation), .. await store.ListAsync(BackupNames.DataPrefix, cancellation)];
        IEnumerable<string> garbage = BackupPlan.Unneeded(names, left.Readable).Where(name => BackupNames.WriterOf(name) <= settled);
        await TryDeleteAsync([.. garbage, .. names.Where(name => BackupNames.ClaimOf(name) < settled)], cancellation);
        return left;
    }

    /// <summary>Deletes unneeded files, unless the store protects them. New backups do not depend on that.</summary>
    public async Task TryDeleteAsync(IReadOnlyCollection<string> names, CancellationToken cancellation)
    {
        try
        {
            await store.DeleteAsync(names, cancellation);
        }
        catch (StoreRequestException refused) when (refused.IsRefusal)
        {
            if (!_hasReportedRefusal)
                Warn($"the store refuses to delete files ({refused.Message.TrimEnd('.')}), so backups outlive their retention");
            _hasReportedRefusal = true;
        }
    }

    private static BackupException Overtaken() => new("another backup has started there in the meantime");

    private Task<IReadOnlyList<string>> ListManifestsAsync(CancellationToken cancellation) =>
        store.ListAsync(BackupNames.ManifestPrefix, cancellation);

    private async Task<int> HighestNumberAsync(CancellationToken cancellation) =>
        (await ListManifestsAsync(cancellation)).Max(static name => BackupNames.NumberOf(name) ?? BackupNames.ClaimOf(name)) ?? 0;
}

/// <summary>The manifests in a store.</summary>
/// <param name="Readable">The valid ones, newest first.</param>
/// <param name="Problems">Why each of the others cannot be read, by number.</param>
internal sealed record BackupList(IReadOnlyList<BackupManifest> Readable, IReadOnlyDictionary<int, string> Problems)
{
    /// <summary>The numbers of all backups, newest first.</summary>
    public IReadOnlyList<int> Numbers { get; } = [.. Readable.Select(static one => one.Number).Concat(Problems.Keys).OrderDescending()];

    public BackupManifest? Newest => Readable.Count > 0 ? Readable[0] : null;
}
