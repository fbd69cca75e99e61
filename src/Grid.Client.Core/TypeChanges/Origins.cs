using Grid.Client.Serialization;

namespace Grid.Client.TypeChanges;

/// <summary>An index of the objects that were read with unknown members. Not thread-safe.</summary>
/// <remarks>
/// Deserialization creates a new instance for each string and object, and a <c>with</c> expression copies those references. An object that
/// shares one with an origin may therefore be its copy. That is a reason to refuse a write, but no proof: a new object can share one too.
/// </remarks>
internal sealed class Origins
{
    private readonly Dictionary<object, ValueNode> _byInstance = new(ReferenceEqualityComparer.Instance);

    /// <summary>The owner is null if there are several.</summary>
    private readonly Dictionary<object, (ValueNode? Owner, string Member)> _byPart = new(ReferenceEqualityComparer.Instance);

    /// <summary>The origin is null if several different ones have the key.</summary>
    private readonly Dictionary<(object Home, Type Type, ulong Key, ulong? Path), ValueNode?> _byKey = [];

    /// <param name="tree">A value that was read.</param>
    /// <param name="elements">The entry, if the value is one of its elements without an address.</param>
    public void Add(ValueTree tree, object? elements)
    {
        foreach (ValueNode node in tree.Nodes)
        {
            if (node.Instance is not (null or ValueType))
                _byInstance.TryAdd(node.Instance, node);
            foreach ((string member, object part) in node.Parts())
                _byPart[part] = _byPart.ContainsKey(part) ? default : (node, member);
            if (node.Type.IsValueType)
                AddKey((node.Parent ?? (object)tree, node.Type, node.Content, node.Path), node);
            if (node.Id == 0)
                continue;
            AddKey((tree, node.Type, node.QualifiedId, null), node);
            AddKey((tree, node.Type, node.QualifiedId, node.Path), node);
            if (elements is not null && node.Parent is null)
                AddKey((elements, node.Type, node.QualifiedId, null), node);
        }
    }

    /// <summary>Returns the origin of an object that was read itself, or null.</summary>
    public ValueNode? FindSame(ValueNode node) =>
        node.Instance is not null && _byInstance.GetValueOrDefault(node.Instance) is { } same && same.Type == node.Type ? same : null;

    /// <summary>Returns the only origin with an object's ID in a value, or among the elements of an entry, or null.</summary>
    public ValueNode? FindById(ValueNode node, object? home) => node.Id == 0 || home is null
        ? null
        : _byKey.GetValueOrDefault((home, node.Type, node.QualifiedId, null))
            ?? _byKey.GetValueOrDefault((home, node.Type, node.QualifiedId, node.Path));

    /// <summary>Returns the origin of a struct that is unchanged in its owner, or null. A struct has no other identity.</summary>
    public ValueNode? FindEqual(ValueNode node, object? owner) =>
        node.Type.IsValueType && owner is not null ? _byKey.GetValueOrDefault((owner, node.Type, node.Content, node.Path)) : null;

    /// <summary>Returns the origins that share the instance of a member with an object, unless their IDs differ.</summary>
    public IEnumerable<ValueNode> FindSources(ValueNode copy) => copy.Parts()
        .Select(part => _byPart.GetValueOrDefault(part.Instance) is var shared && shared.Member == part.Member ? shared.Owner : null)
        .OfType<ValueNode>()
        .Where(copy.MayContinue)
        .Distinct();

    private void AddKey((object, Type, ulong, ulong?) key, ValueNode node) =>
        _byKey[key] = !_byKey.TryGetValue(key, out ValueNode? other) || other?.Json.SequenceEqual(node.Json) is true ? node : null;
}
