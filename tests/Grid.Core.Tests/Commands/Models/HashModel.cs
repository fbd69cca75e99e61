using Xunit;

namespace Grid.Core.Tests.Commands.Models;

internal sealed class HashModel(Random random, int members, int batchSize) : CollectionModel(random, members, batchSize)
{
    private readonly Dictionary<string, SortedDictionary<string, string>> _hashes = new()
    {
        ["a"] = new(StringComparer.Ordinal),
        ["b"] = new(StringComparer.Ordinal),
    };

    protected override void Grow(string key) => Put("HSET", key, SomeMembers(_hashes[key].Count < Members / 2 ? Members : 2));

    protected override void Step(string key, string other)
    {
        SortedDictionary<string, string> hash = _hashes[key];
        (string field, string[] fields, int number) = (Member(), SomeMembers(), Index());
        string? value = hash.GetValueOrDefault(field);
        Pick<Action>(
            () => Put(Pick("HSET", "HMSET"), key, fields),
            () => Expect(hash.TryAdd(field, "new"), "HSETNX", key, field, "new"),
            () => Expect(fields.Count(hash.Remove), "HDEL", key, fields),
            () => Expect(value, "HGET", key, field),
            () => Expect(fields.Select(hash.GetValueOrDefault), "HMGET", key, fields),
            () => Expect(value is not null, "HEXISTS", key, field),
            () => Expect(hash.Count, "HLEN", key),
            () => Expect(value?.Length ?? 0, "HSTRLEN", key, field),
            () => Expect(hash.Keys, "HKEYS", key),
            () => Expect(hash.Values, "HVALS", key),
            () => Expect(long.TryParse(value ?? "0", out long old) ? hash[field] = $"{old + number}" : "error", "HINCRBY", key, field, number),
            () => Expect(double.TryParse(value ?? "0", out double old) ? hash[field] = $"{old + 0.5}" : "error", "HINCRBYFLOAT", key, field, 0.5),
            () =>
            {
                string[][] pairs = [.. Ask("HRANDFIELD", key, number, "WITHVALUES").Texts.Chunk(2)];
                CheckChoices([.. pairs.Select(static pair => pair[0])], number, hash.Keys);
                Assert.All(pairs, pair => Assert.Equal(hash[pair[0]], pair[1]));
            },
            () => Verify(key))();
    }

    protected override void Verify(string key)
    {
        string[] pairs = [.. _hashes[key].SelectMany(static pair => new[] { pair.Key, pair.Value })];
        Expect(pairs, "HGETALL", key);
        CheckPages("HSCAN", "hash", key, width: 2, pairs);
    }

    private void Put(string command, string key, string[] fields)
    {
        string[][] pairs = [.. fields.Select(field => new[] { field, Pick($"{Index()}", new string('v', Random.Next(40))) })];
        int before = _hashes[key].Count;
        foreach (string[] pair in pairs)
            _hashes[key][pair[0]] = pair[1];
        Expect(command == "HMSET" ? "OK" : _hashes[key].Count - before, command, key, pairs);
    }
}
