using System.Buffers;
using Grid.Client.Serialization;
using Grid.Client.Serialization.RoundTrips;

namespace Grid.Client.TypeChanges;

/// <summary>Writes one value with the unknown members of its <i>origins</i>, the objects that its own objects continue.</summary>
/// <remarks>Only identity is evidence: the same instance, an equal ID, or the entry itself. A position proves nothing.</remarks>
internal sealed class JsonMerge(Origins origins, ValueTree written, WriteTarget target)
{
    private const string Untraceable = "an object may be a changed copy of the one that has it, or a new one. To keep the member, change " +
        "the instance that was read, or give its type an ID or [JsonExtensionData]. To erase it, set DropUnknownMembers";

    private const string Unrelated = "the new value has another ID or type, or nothing in common with the one that was read. To keep the " +
        "member, change the instance that was read, or give its type an ID or [JsonExtensionData]. To erase it, set DropUnknownMembers";

    private readonly Dictionary<ValueNode, ValueNode> _matches = [];
    private readonly HashSet<ValueNode> _continued = [];
    private string? _loss;

    /// <summary>Describes the loss of a member whose format cannot be merged.</summary>
    public static string? DescribeUnwritable(string? member) => member is null ? null :
        $"its serializer cannot write back the unknown member '{member}'. Deploy a new member to all processes before any of them sets " +
        "it. To erase a member that was removed, set DropUnknownMembers";

    private IEnumerable<ValueNode> Unmatched => written.Nodes.Where(node => !_matches.ContainsKey(node));

    /// <returns>A description of the first unknown member that was left out although it may belong to the value, or null.</returns>
    public string? Write(IBufferWriter<byte> destination)
    {
        written.Nodes.ForEach(node => Match(node, origins.FindSame(node)));
        MatchEntry();
        ValueTree? replaced = target.Replaced ?? Unmatched.Select(node => FindOrigin(node, target.Elements)).Concat(_continued)
            .FirstOrDefault(origin => origin is not null && target.MayReplace(origin.Tree))?.Tree;

        // If two objects continue the same one, or that one is still there, then one of them is new.
        foreach (IGrouping<ValueNode?, ValueNode> claim in Unmatched.ToLookup(node => FindOrigin(node, replaced)))
        {
            if (claim.Key is { } origin && claim.Count() == 1 && !_continued.Contains(origin))
                Match(claim.First(), origin);
        }

        foreach (ValueNode node in Unmatched)
            Match(node, origins.FindEqual(node, node.Parent is null ? replaced : _matches.GetValueOrDefault(node.Parent)));
        FindDoubts(replaced);
        UnknownMembers.Insert(written, _matches.Where(static match => match.Value.Unknown is not null).Select(Arrange), destination);
        return _loss ?? DescribeUnwritable(replaced?.Unwritable ?? _continued.Max(static origin => origin.Unwritable));
    }

    /// <summary>A type discriminator must stay first. A renamed member must be last, in case its old name's setter overwrites it.</summary>
    private static (ValueNode, byte[]?, byte[]) Arrange(KeyValuePair<ValueNode, ValueNode> match)
    {
        (ValueNode node, ValueNode origin) = match;
        byte[][] members = [.. origin.Unknown!.Select(range => origin.Tree.Json[range])];
        bool leads = node.Leading is null && origin.Leading is { } name && (name.StartsWith('$') || !origin.Missing.Any(IsRenamed));
        return (node, leads ? members[0] : null, [.. members[(leads ? 1 : 0)..].SelectMany(json => json.Prepend((byte)',')).Skip(1)]);

        bool IsRenamed(KnownMember missing) => missing.Member is { AssociatedParameter: not { HasDefaultValue: true } } member
            && (members[0][^1] == '"' ? !member.PropertyType.IsPrimitive : member.PropertyType != typeof(string));
    }

    private void Match(ValueNode node, ValueNode? origin)
    {
        if (origin is null)
            return;
        _matches[node] = origin;
        _continued.Add(origin);
    }

    private void MatchEntry()
    {
        if (!target.IsEntry || target.Replaced?.Root is not { } entry || written.Root is not { } root)
            return;
        if (_matches.ContainsKey(root) || _continued.Contains(entry))
            return;
        if (root.MayContinue(entry) && (entry.FirstUnknown is null || HasSomethingInCommon(root, entry)))
            Match(root, entry);
        else
            NoteLoss(entry.Tree.FirstUnknown, Unrelated);
    }

    /// <summary>An equal ID is one of the values. Zeros, nulls and empty strings are common to unrelated objects.</summary>
    private bool HasSomethingInCommon(ValueNode root, ValueNode entry) => root.Content == entry.Content
        || _continued.Any(origin => origin.Tree == entry.Tree) || written.FindValues().Overlaps(entry.Tree.FindValues());

    /// <summary>An ID is unique only in its parent, so an object with another parent must also be a copy of its origin.</summary>
    private ValueNode? FindOrigin(ValueNode node, object? home) =>
        origins.FindById(node, home) ?? (origins.FindSources(node).ToArray() is [{ Id: not 0 } only] ? only : null);

    /// <summary>Looks for an object without an origin that may nevertheless be a changed copy.</summary>
    private void FindDoubts(ValueTree? replaced)
    {
        HashSet<(Type, ulong)> open = [];
        foreach (ValueNode node in Unmatched)
        {
            open.UnionWith([(node.Type, node.Id), (node.Type, 0)]);
            NoteLoss(origins.FindSources(node).Max(static source => source.FirstUnknown), Untraceable);
            if (replaced is null && node.Parent is null)
                NoteLoss(target.FindDoubt(node), Untraceable);
        }

        foreach (ValueNode origin in open.Count > 0 ? replaced?.Nodes ?? [] : [])
        {
            if (!_continued.Contains(origin) && open.Contains((origin.Type, origin.Id)) && !IsRemoved(origin.Parent))
                NoteLoss(origin.FirstUnknown ?? origin.Unwritable, Untraceable);
        }

        bool IsRemoved(ValueNode? owner) => owner is not null && !_continued.Contains(owner)
            && ((owner.Id != 0 && !open.Contains((owner.Type, owner.Id))) || IsRemoved(owner.Parent));
    }

    private void NoteLoss(string? member, string reason)
    {
        if (member is not null)
            _loss ??= $"the unknown member '{member}' is left out, because {reason}";
    }
}
