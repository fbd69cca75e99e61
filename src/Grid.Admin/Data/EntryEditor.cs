using System.Globalization;
using System.Text;
using Grid.Client;
using Grid.Formats.Commands;

namespace Grid.Admin.Data;

/// <summary>Changes the entry that a request names. Every change is conditional, so none overwrites data that the user has not seen.</summary>
/// <remarks>A condition that does not hold results in <see cref="GridConflictException"/>.</remarks>
internal sealed class EntryEditor(IKeyspace keyspace, DataRequest request, CancellationToken token)
{
    private static readonly TimeSpan MaxTimeToLive = TimeSpan.FromDays(36_500);

    private readonly EntryCommands _entry = new(keyspace, request.RequiredKey, token);

    private byte[] Key => _entry.Key;

    private byte[] Item => request.Item ?? throw new FormatException("the field or member is missing");

    private string Value => request.Value ?? throw new FormatException("the value is missing");

    private byte[] NewValue => ValueFormats.Encode(Value, request.Format ?? ValueFormat.Text);

    private byte[] Score => Encoding.UTF8.GetBytes(Value.Trim()) is var score && NumberText.TryParse(score, out double _)
        ? score
        : throw new FormatException("the score must be a number, such as 12.5");

    private ulong Version => ulong.TryParse(request.Version, NumberStyles.None, CultureInfo.InvariantCulture, out ulong version) && version > 0
        ? version
        : throw new FormatException("the version is missing or invalid");

    private long? TimeToLiveMs => request.TimeToLiveMs < 1 || request.TimeToLiveMs > MaxTimeToLive.TotalMilliseconds
        ? throw new FormatException("the time to live must be from 1 ms to 100 years")
        : request.TimeToLiveMs;

    /// <summary>Creates a string, or a collection with its first element, unless the key exists.</summary>
    public async Task CreateAsync()
    {
        SetOptions ifAbsent = SetOptions.IfAbsent with { TimeToLive = TimeToLiveMs is { } ms ? TimeSpan.FromMilliseconds(ms) : null };
        bool isCreated = request.Type == "string"
            ? (await keyspace.SetAsync(Key, NewValue, ifAbsent, cancellationToken: token)).Applied
            : await _entry.IfExistsAsync(false, TimeToLiveMs is null ? [Addition()] : [Addition(), Expiry()]) is not null;
        if (!isCreated)
            throw new GridConflictException("the key already exists");
    }

    /// <summary>Adds an element unless it exists. This overwrites nothing, so it needs no version and works on a busy collection.</summary>
    public async Task AddAsync()
    {
        Reply reply = (await _entry.IfExistsAsync(true, Addition()) ?? throw new KeyNotFoundException())[0];
        if (request.Type != "stream" && reply.Number == 0)
            throw new GridConflictException($"the {(request.Type == "hash" ? "field" : "member")} already exists");
    }

    /// <summary>Sets or removes the expiry.</summary>
    public Task ExpireAsync() => IfUnchangedAsync(Expiry());

    /// <summary>Replaces or deletes the entry or one of its elements.</summary>
    public async Task ChangeAsync()
    {
        if (request.Item is not null)
            await IfUnchangedAsync(await (request.Value is null ? RemovalAsync() : ReplacementAsync()));
        else if (!await (request.Value is null ? keyspace.DeleteIfVersionAsync(Key, Version, cancellationToken: token) : ReplaceStringAsync()))
            throw Changed();
    }

    private static GridConflictException Changed() => new("the entry has changed since it was shown; reload it");

    private async Task<Reply[]> IfUnchangedAsync(params object[][] commands) => await _entry.IfVersionAsync(Version, commands) ?? throw Changed();

    private object[] Expiry() => TimeToLiveMs is { } ms ? ["PEXPIRE", Key, ms] : ["PERSIST", Key];

    private object[] Addition() => request.Type switch
    {
        "hash" => ["HSETNX", Key, Item, NewValue],
        "list" => [request.AtStart ? "LPUSH" : "RPUSH", Key, NewValue],
        "set" => ["SADD", Key, NewValue],
        "zset" => ["ZADD", Key, "NX", Score, Item],
        "stream" when request.Fields is { Count: > 0 } fields => ["XADD", Key, "*", .. fields.SelectMany(static field =>
            field is { Name: { } name, Value: { } value }
                ? (object[])[name, ValueFormats.Encode(value, field.Format ?? ValueFormat.Text)]
                : throw new FormatException("each field needs a name and a value"))],
        "stream" => throw new FormatException("a stream entry needs at least one field"),
        _ => throw new FormatException("the type must be hash, list, set, zset or stream, or string for a new key"),
    };

    private async ValueTask<bool> ReplaceStringAsync()
    {
        ulong version = Version;
        GridEntry<byte[]> stored = await keyspace.GetEntryAsync(Key, cancellationToken: token);
        SetOptions unchanged = SetOptions.IfVersion(version) with { KeepTimeToLive = true };
        return stored.Version == version && (await keyspace.SetAsync(Key, Replace(stored.Value), unchanged, cancellationToken: token)).Applied;
    }

    private byte[] Replace(byte[]? stored) => ValueFormats.Replace(stored, Value, request.Format);

    private async Task<object[][]> ReplacementAsync()
    {
        switch (await _entry.TypeAsync())
        {
            case "hash":
                byte[] value = Replace((await IfUnchangedAsync(["HGET", Key, Item]))[0].Bytes);
                return [["HSETEX", Key, "KEEPTTL", "FIELDS", 1, Item, value]];
            case "list":
                return [["LSET", Key, Item, Replace((await IfUnchangedAsync(["LINDEX", Key, Item]))[0].Bytes)]];
            case "zset":
                return [["ZADD", Key, Score, Item]];
            case "set":
                byte[] member = Replace(Item);
                if (member.SequenceEqual(Item))
                    return [];

                // Adding first keeps a set with one member, and therefore its expiry.
                return (await IfUnchangedAsync(["SISMEMBER", Key, member]))[0].Number == 0
                    ? [["SADD", Key, member], ["SREM", Key, Item]]
                    : throw new GridConflictException("the member already exists");
            case var type:
                throw new FormatException($"the elements of a {type} cannot be changed in this way");
        }
    }

    private async Task<object[][]> RemovalAsync()
    {
        // No command removes a list element by index, so it is first replaced with a value that no other element has.
        byte[] marker = Encoding.UTF8.GetBytes($"deleted-{Guid.NewGuid():N}");
        return await _entry.TypeAsync() switch
        {
            "hash" => [["HDEL", Key, Item]],
            "list" => [["LSET", Key, Item, marker], ["LREM", Key, 1, marker]],
            "set" => [["SREM", Key, Item]],
            "zset" => [["ZREM", Key, Item]],
            "stream" => [["XDEL", Key, Item]],
            var type => throw new FormatException($"a {type} has no elements"),
        };
    }
}
