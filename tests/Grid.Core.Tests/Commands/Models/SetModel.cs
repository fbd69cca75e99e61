namespace Grid.Core.Tests.Commands.Models;

internal sealed class SetModel(Random random, int members, int batchSize) : CollectionModel(random, members, batchSize)
{
    private readonly Dictionary<string, SortedSet<string>> _sets = new() { ["a"] = new(StringComparer.Ordinal), ["b"] = new(StringComparer.Ordinal) };

    protected override void Grow(string key)
    {
        string[] added = SomeMembers(_sets[key].Count < Members / 2 ? Members : 1);
        Expect(added.Count(_sets[key].Add), "SADD", key, added);
    }

    protected override void Step(string key, string other)
    {
        SortedSet<string> set = _sets[key];
        (string member, string[] some, int count, string operation) = (Member(), SomeMembers(), Index(), Pick("SUNION", "SINTER", "SDIFF"));
        Pick<Action>(
            () => Expect(some.Count(set.Add), "SADD", key, some),
            () => Expect(some.Count(set.Remove), "SREM", key, some),
            () => Expect(set.Count, "SCARD", key),
            () => Expect(set.Contains(member), "SISMEMBER", key, member),
            () => Expect(some.Select(set.Contains), "SMISMEMBER", key, some),
            () =>
            {
                bool isMoved = set.Remove(member);
                if (isMoved)
                    _sets[other].Add(member);
                Expect(isMoved, "SMOVE", key, other, member);
            },
            () => Expect(Combine(operation, key, other), operation, key, other),
            () => Expect((_sets["a"] = Combine(operation, key, other)).Count, $"{operation}STORE", "a", key, other),
            () => Expect(Math.Min(7, Combine("SINTER", key, other).Count), "SINTERCARD", 2, key, other, "LIMIT", 7),
            () => CheckChoices([.. Ask("SRANDMEMBER", key, count).Texts], count, set),
            () => CheckChoices([.. Ask("SRANDMEMBER", key).Texts], 1, set),
            () =>
            {
                string[] popped = [.. (count <= 0 ? Ask("SPOP", key) : Ask("SPOP", key, count)).Texts];
                CheckChoices(popped, Math.Max(count, 1), set);
                set.ExceptWith(popped);
            },
            () => Verify(key))();
    }

    protected override void Verify(string key)
    {
        Expect(_sets[key], "SMEMBERS", key);
        CheckPages("SSCAN", "set", key, width: 1, _sets[key]);
    }

    private SortedSet<string> Combine(string operation, string left, string right) => new(
        operation switch
        {
            "SUNION" => _sets[left].Union(_sets[right]),
            "SINTER" => _sets[left].Intersect(_sets[right]),
            _ => _sets[left].Except(_sets[right]),
        },
        StringComparer.Ordinal);
}
