namespace Grid.Core.Tests.Commands.Models;

internal sealed class ListModel(Random random, int members, int batchSize) : CollectionModel(random, members, batchSize)
{
    private readonly Dictionary<string, List<string>> _lists = new() { ["a"] = [], ["b"] = [] };

    protected override void Grow(string key) =>
        Push(key, Pick(true, false), onlyIfExists: false, SomeMembers(_lists[key].Count < Members ? 2 * Members : 1));

    protected override void Step(string key, string other)
    {
        List<string> list = _lists[key];
        (string element, int index, int stop, int count) = (Member(), Index(), Index(), Random.Next(1, 5));
        (bool isLeft, bool toLeft, int rank) = (Pick(true, false), Pick(true, false), index < 0 ? list.Count + index : index);
        (string side, string? first) = (Side(isLeft), new[] { key, other }.FirstOrDefault(name => _lists[name].Count > 0));
        bool isInside = rank >= 0 && rank < list.Count;
        Pick<Action>(
            () => Push(key, isLeft, Pick(true, false), SomeMembers()),
            () => Expect(Pop(key, isLeft, 1)?[0], $"{side[0]}POP", key),
            () => Expect(Pop(key, isLeft, count), $"{side[0]}POP", key, count),
            () => Expect(first is null ? null : new[] { first, Pop(first, isLeft, 1)![0] }, $"B{side[0]}POP", key, other, 0),
            () => Expect(PopMany(first, isLeft, count), "LMPOP", 2, key, other, side, "COUNT", count),
            () => Expect(PopMany(first, isLeft, 1), "BLMPOP", 0, 2, key, other, side),
            () => Expect(Move(key, other, isLeft, toLeft), "LMOVE", key, other, side, Side(toLeft)),
            () => Expect(Move(key, other, isLeft, toLeft), "BLMOVE", key, other, side, Side(toLeft), 0),
            () => Expect(Move(key, other, false, true), "RPOPLPUSH", key, other),
            () => Expect(Move(key, other, false, true), "BRPOPLPUSH", key, other, 0),
            () => Expect(list.Count, "LLEN", key),
            () => Expect(Slice(list, index, stop), "LRANGE", key, index, stop),
            () => Expect(isInside ? list[rank] : null, "LINDEX", key, index),
            () => Expect(Ranks(list, element, isLeft).Take(count), "LPOS", key, element, "RANK", isLeft ? 1 : -1, "COUNT", count),
            () =>
            {
                if (isInside)
                    list[rank] = element;
                Expect(isInside ? "OK" : "error", "LSET", key, index, element);
            },
            () =>
            {
                int pivot = list.IndexOf(element);
                if (pivot >= 0)
                    list.Insert(isLeft ? pivot : pivot + 1, "inserted");
                Expect(pivot < 0 && list.Count > 0 ? -1 : list.Count, "LINSERT", key, isLeft ? "BEFORE" : "AFTER", element, "inserted");
            },
            () =>
            {
                List<int> removed = [.. Ranks(list, element, isLeft || count == 1).Take(count == 1 ? int.MaxValue : count - 1).OrderDescending()];
                removed.ForEach(list.RemoveAt);
                Expect(removed.Count, "LREM", key, isLeft ? count - 1 : 1 - count, element);
            },
            () =>
            {
                _lists[key] = Slice(list, count - 1, isLeft ? stop : -count);
                Expect("OK", "LTRIM", key, count - 1, isLeft ? stop : -count);
            },
            () => Verify(key))();
    }

    protected override void Verify(string key) => Expect(_lists[key], "LRANGE", key, 0, -1);

    private static string Side(bool isLeft) => isLeft ? "LEFT" : "RIGHT";

    private static IEnumerable<int> Ranks(List<string> list, string element, bool fromLeft) =>
        Enumerable.Range(0, list.Count).Where(rank => list[rank] == element).OrderBy(rank => fromLeft ? rank : -rank);

    private void Push(string key, bool isLeft, bool onlyIfExists, string[] elements)
    {
        List<string> list = _lists[key];
        if (!onlyIfExists || list.Count > 0)
            list.InsertRange(isLeft ? 0 : list.Count, isLeft ? Enumerable.Reverse(elements) : elements);
        Expect(list.Count, $"{Side(isLeft)[0]}PUSH{(onlyIfExists ? "X" : "")}", key, elements);
    }

    private List<string>? Pop(string key, bool isLeft, int count)
    {
        List<string> list = _lists[key], popped = [.. (isLeft ? list : Enumerable.Reverse(list)).Take(count)];
        list.RemoveRange(isLeft ? 0 : list.Count - popped.Count, popped.Count);
        return popped.Count == 0 ? null : popped;
    }

    private object[]? PopMany(string? key, bool isLeft, int count) => key is null ? null : [key, Pop(key, isLeft, count)!];

    private string? Move(string from, string to, bool fromLeft, bool toLeft)
    {
        string? element = Pop(from, fromLeft, 1)?[0];
        if (element is not null)
            _lists[to].Insert(toLeft ? 0 : _lists[to].Count, element);
        return element;
    }
}
