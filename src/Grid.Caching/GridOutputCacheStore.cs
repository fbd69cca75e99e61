using System.Buffers;
using System.Buffers.Binary;
using System.IO.Pipelines;
using Grid.Client;
using Grid.Client.Keyspaces;
using Microsoft.AspNetCore.OutputCaching;
using Microsoft.Extensions.Options;

namespace Grid.Caching;

/// <summary>Stores the pages of ASP.NET Core output caching in a keyspace.</summary>
/// <remarks>
/// Thread-safe. Each tag is an entry that holds a unique mark, and a page records the marks that its tags had when it was stored. Evicting
/// a tag deletes its entry, which invalidates all of its pages with one write.
/// </remarks>
internal sealed class GridOutputCacheStore(IGrid grid, IOptions<GridOutputCacheOptions> settings) : IOutputCacheBufferStore
{
    private const int MarkLength = 16;

    /// <summary>Unused tags expire after this time. The pages of a tag that is still in use are then regenerated once.</summary>
    private static readonly TimeSpan TagLifetime = TimeSpan.FromDays(30);

    private readonly IKeyspace<byte[], byte[]> _pages =
        grid.GetKeyspace<byte[], byte[]>(settings.Value.Keyspace, settings.Value.KeyspaceOptions);

    private readonly IKeyspace<byte[], Guid> _tags =
        grid.GetKeyspace<byte[], Guid>($"{settings.Value.Keyspace}.tags", settings.Value.KeyspaceOptions);

    /// <summary>Whether an optional grid is down. Pages are then generated and not stored, but an eviction still throws.</summary>
    private bool IsBypassed => Keyspace.OutagesOf(_pages.Bytes) is { RejectsAll: true };

    public async ValueTask<byte[]?> GetAsync(string key, CancellationToken cancellationToken) =>
        await FindAsync(key, cancellationToken).ConfigureAwait(false) is { } page ? page.ToArray() : null;

    public async ValueTask<bool> TryGetAsync(string key, PipeWriter destination, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(destination);
        if (await FindAsync(key, cancellationToken).ConfigureAwait(false) is not { } page)
            return false;
        await destination.WriteAsync(page, cancellationToken).ConfigureAwait(false);
        return true;
    }

    public ValueTask SetAsync(string key, byte[] value, string[]? tags, TimeSpan validFor, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(value);
        return SetAsync(key, new ReadOnlySequence<byte>(value), tags, validFor, cancellationToken);
    }

    public async ValueTask SetAsync(string key, ReadOnlySequence<byte> value, ReadOnlyMemory<string> tags, TimeSpan validFor, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(key);
        if (validFor <= TimeSpan.Zero)
        {
            // The page has already expired, but it still replaces the stored one.
            await _pages.DeleteAsync(KeyOf(key), cancellationToken: cancellationToken).ConfigureAwait(false);
            return;
        }

        if (IsBypassed)
            return;
        GetOrAddResult<Guid>[] marks = await Task.WhenAll(tags.ToArray().Select(tag =>
            _tags.GetOrAddAsync(KeyOf(tag), Guid.NewGuid(), TagLifetime, cancellationToken: cancellationToken).AsTask())).ConfigureAwait(false);
        using MemoryStream entry = new();
        using BinaryWriter page = new(entry);
        page.Write(marks.Length);
        for (int i = 0; i < marks.Length; i++)
        {
            page.Write(tags.Span[i]);
            page.Write(marks[i].Value.ToByteArray());
        }

        foreach (ReadOnlyMemory<byte> part in value)
            page.Write(part.Span);
        SetOptions expiry = SetOptions.ExpireAfter(validFor < GridLimits.TimeToLiveMax ? validFor : GridLimits.TimeToLiveMax);
        await _pages.SetAsync(KeyOf(key), entry.ToArray(), expiry, cancellationToken: cancellationToken).ConfigureAwait(false);
    }

    public async ValueTask EvictByTagAsync(string tag, CancellationToken cancellationToken) =>
        await _tags.DeleteAsync(KeyOf(tag), cancellationToken: cancellationToken).ConfigureAwait(false);

    private static byte[] KeyOf(string name)
    {
        ArgumentNullException.ThrowIfNull(name);
        return StoredNames.KeyOf(name);
    }

    /// <summary>Returns the content of a page, or null if there is no page or one of its tags was evicted.</summary>
    private async ValueTask<ReadOnlyMemory<byte>?> FindAsync(string key, CancellationToken cancellationToken)
    {
        if (IsBypassed)
            return null;
        GridValue<byte[]> found = await _pages.GetAsync(KeyOf(key), cancellationToken: cancellationToken).ConfigureAwait(false);
        if (!found.TryGet(out byte[]? entry))
            return null;
        if (BinaryPrimitives.ReadInt32LittleEndian(entry) == 0)
            return entry.AsMemory(sizeof(int));
        using BinaryReader page = new(new MemoryStream(entry));
        byte[][] tags = new byte[page.ReadInt32()][];
        Guid[] marks = new Guid[tags.Length];
        for (int i = 0; i < tags.Length; i++)
            (tags[i], marks[i]) = (KeyOf(page.ReadString()), new Guid(page.ReadBytes(MarkLength)));
        GridValue<Guid>[] now = await _tags.GetManyAsync(tags, cancellationToken: cancellationToken).ConfigureAwait(false);
        if (!marks.SequenceEqual(now.Select(static tag => tag.OrElse(Guid.Empty))))
            return null;
        return entry.AsMemory((int)page.BaseStream.Position);
    }
}
