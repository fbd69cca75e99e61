using System.Text.Json.Serialization.Metadata;

namespace Grid.Client.TypeChanges;

/// <summary>Traces the parts of a value that is written to their <i>origins</i>, the parts that were read. Not thread-safe.</summary>
/// <remarks>
/// Deserialization creates a new instance for each string and object. A <c>with</c> expression copies those references, so an object that
/// shares one with an origin was derived from it.
/// </remarks>
internal sealed class Origins
{
    private readonly Dictionary<object, ValueNode> _byInstance = new(ReferenceEqualityComparer.Instance);

    /// <summary>Adds a value that was read, with all of its parts.</summary>
    public void Add(ValueNode origin)
    {
        bool isOwnInstance = origin.Instance switch
        {
            null or ValueType => false,
            string text => text.Length > 0 && !ReferenceEquals(string.IsInterned(text), text),
            _ => origin.Children.Length > 0 || origin.HasUnknown,
        };
        if (origin.IsStored && isOwnInstance)
            _byInstance.TryAdd(origin.Instance!, origin);
        foreach (ValueNode child in origin.Children)
            Add(child);
    }

    /// <summary>Returns the origin of an object that was read itself, or null.</summary>
    public ValueNode? Find(object? instance) => instance is null ? null : _byInstance.GetValueOrDefault(instance);

    /// <summary>Returns the origins that share the instance of a member with a part, unless their keys differ.</summary>
    public IEnumerable<ValueNode> SourcesOf(ValueNode copy) => copy.Children
        .Select(child => Find(child.Instance) is { } shared && shared.Name == child.Name ? shared.Parent : null)
        .OfType<ValueNode>()
        .Where(source => source.Type == copy.Type && source.Key == copy.Key)
        .Distinct();

    /// <summary>Finds the origin of each element of a list. A position proves nothing, because elements move.</summary>
    /// <param name="elements">The elements that are written.</param>
    /// <param name="read">The elements that were read.</param>
    /// <param name="doubtful">An unknown member of an element that may have been changed instead of removed, or null.</param>
    public ValueNode?[] Match(ValueNode[] elements, IEnumerable<ValueNode> read, out string? doubtful)
    {
        ValueNode?[] origins = Array.ConvertAll(elements, element => Find(element.Instance));
        HashSet<ValueNode> free = [.. read.Except(origins.OfType<ValueNode>())];

        ILookup<string, ValueNode> byKey = free.Where(static origin => origin.Key.Length > 0).ToLookup(static origin => origin.Key);
        MatchUnique(element => byKey[element.Key].Count() == 1 ? byKey[element.Key] : []);
        MatchUnique(SourcesOf);
        ILookup<string, ValueNode> byJson = free.ToLookup(static origin => origin.Json.GetRawText());
        foreach (IGrouping<string, int> equal in Unmatched().ToLookup(index => elements[index].Json.GetRawText()))
        {
            foreach ((int index, ValueNode origin) in equal.Zip(byJson[equal.Key]))
                Assign(index, origin);
        }

        HashSet<string> openKeys = [.. Unmatched().Select(index => elements[index].Key)];
        doubtful = free.FirstOrDefault(origin => origin.FirstUnknown is not null && openKeys.Contains(origin.Key))?.FirstUnknown;
        return origins;

        IEnumerable<int> Unmatched() => Enumerable.Range(0, elements.Length).Where(i => origins[i] is null && elements[i].IsComposite);

        void Assign(int index, ValueNode origin)
        {
            origins[index] = origin;
            free.Remove(origin);
        }

        void MatchUnique(Func<ValueNode, IEnumerable<ValueNode>> candidatesOf)
        {
            ILookup<ValueNode?, int> claims = Unmatched()
                .Where(index => elements[index].Kind != JsonTypeInfoKind.None)
                .ToLookup(index => candidatesOf(elements[index]).Where(free.Contains).ToArray() is [var only] ? only : null);
            foreach (IGrouping<ValueNode?, int> claim in claims)
            {
                if (claim.Key is not null && claim.Count() == 1)
                    Assign(claim.First(), claim.Key);
            }
        }
    }
}
