using System.Globalization;
using System.IO.Hashing;
using System.Text;
using Grid.Client;
using Grid.Client.Commands;
using Grid.Client.Keyspaces;
using Grid.Client.Pipelines;
using Grid.Formats.Collections;
using Grid.Formats.Operations;

namespace Grid.Admin.Data;

/// <summary>An entry as a scan or query returns it. The value of a collection is not used.</summary>
internal readonly record struct StoredEntry(byte[] Key, EntryType Type, ReadOnlyMemory<byte> Value, DateTimeOffset? ExpiresAt);

/// <summary>Scans the keys with a prefix in steps. A later request can continue after any step, even on another silo.</summary>
internal sealed class KeyScanner
{
    private const int MaxStepVisits = 2048;
    private const int MaxStepBytes = 1 << 20;

    private readonly KeyspaceCalls _calls;
    private readonly ScanOptions _scan;
    private readonly ShardPipeline[] _shards;
    private readonly CancellationToken _token;
    private readonly int _endShard;
    private int _shard;
    private ulong _position;

    /// <summary>The hash of the prefix rules under which the earlier steps ran, or null before the first.</summary>
    private ulong? _rules;

    private KeyScanner(KeyspaceCalls calls, byte[] prefix, string? cursor, CancellationToken token)
    {
        (_calls, _scan, _shards, _token) = (calls, new ScanOptions { Prefix = prefix, WithTypes = true }, calls.Dispatcher.Shards, token);
        (int first, _endShard) = Scan.RangeOf(calls.Dispatcher.Routing.HomeOf(calls.Name), prefix, _shards.Length);
        _shard = first;
        if (cursor is null)
            return;
        ulong rules = 0;
        bool isValid = cursor.Split(':') is [var shard, var position, .. var rest]
            && int.TryParse(shard, CultureInfo.InvariantCulture, out _shard) && _shard >= first && _shard < _endShard
            && ulong.TryParse(position, CultureInfo.InvariantCulture, out _position)
            && (rest is [] || (rest is [var hash] && ulong.TryParse(hash, CultureInfo.InvariantCulture, out rules)));
        _rules = isValid ? rules : throw new FormatException("the cursor is invalid or belongs to another search");
    }

    /// <summary>Where the scan continues, or null at its end.</summary>
    public string? Cursor => _shard < _endShard ? string.Create(CultureInfo.InvariantCulture, $"{_shard}:{_position}:{_rules ?? 0}") : null;

    /// <exception cref="FormatException">The request's prefix or cursor is invalid.</exception>
    public static async Task<KeyScanner> OpenAsync(IKeyspace keyspace, DataRequest request, CancellationToken token)
    {
        byte[] prefix = Encoding.UTF8.GetBytes(request.Prefix ?? "");
        if (prefix.Length > GridLimits.KeyBytesMax)
            throw new FormatException($"the prefix is longer than the longest key, {GridLimits.KeyBytesMax} bytes");
        KeyspaceCalls calls = ClusterChannel.Of(keyspace).Calls;
        await calls.Dispatcher.OpenAsync(calls.Settings(default).TimeoutMs, token);
        return new KeyScanner(calls, prefix, request.Cursor, token);
    }

    /// <summary>Reads the next entries, which can be none. Only keys with identical hashes can exceed a positive limit.</summary>
    /// <returns>The entries, or null if the limit is 0 and an entry follows.</returns>
    /// <exception cref="GridUnavailableException">Keys have moved between shards since the first step.</exception>
    public async Task<List<StoredEntry>?> StepAsync(int limit = MaxStepVisits)
    {
        // A shard limits the entries that it visits, not those that match. If too many match, the step is repeated with fewer visits.
        for (int visits = _scan.Prefix.IsEmpty ? Math.Max(1, limit) : MaxStepVisits; ;)
        {
            byte[] page = await _calls.ScanPage(
                _shards[_shard], _position, _scan, visits, MaxStepBytes, Readers.Page, _calls.Settings(default), _token);
            CheckRules();
            int count = new ScanPageReader(page).Count;
            if (count > 0 && limit == 0)
                return null;
            if (count <= limit || visits <= limit)
                return Accept(page);
            visits = Math.Max(limit, visits * limit / count);
        }
    }

    /// <summary>Call this after reading a page, because the client may learn of a change only from the shard.</summary>
    private void CheckRules()
    {
        PrefixRules? current = _calls.Dispatcher.Routing.RulesOf(_calls.Name);
        ulong hash = current is null ? 0 : XxHash3.HashToUInt64(Encoding.UTF8.GetBytes(current.Text));
        _rules ??= hash;
        if (_rules != hash)
            throw Scan.KeysHaveMoved("search", _calls.Name);
    }

    private List<StoredEntry> Accept(byte[] page)
    {
        List<StoredEntry> entries = [];
        ScanPageReader reader = new(page);
        while (reader.TryRead(out ReadOnlySpan<byte> key, out ReadOnlySpan<byte> value, out _, out long expiryUnixMs))
            entries.Add(new StoredEntry(key.ToArray(), reader.Type, Scan.Within(page, value), Readers.ExpiresAt(expiryUnixMs)));
        (_shard, _position) = reader.Done ? (_shard + 1, 0) : (_shard, reader.Cursor);
        return entries;
    }
}
