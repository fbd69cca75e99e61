using System.Runtime.InteropServices;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace Grid.Client.TypeChanges;

/// <summary>Writes one value with the unknown members of its origins.</summary>
internal sealed class JsonMerge(Origins origins, Utf8JsonWriter writer)
{
    private const string Untraceable =
        "an object may be a changed copy of the one that has it, or a new one. Mark the member that identifies it with [Key]";

    /// <summary>Describes the first unknown member that was not written although it may belong to the value, or is null.</summary>
    public string? Loss { get; private set; }

    /// <summary>Describes the loss of a member whose format cannot be merged.</summary>
    public static string DescribeUnwritable(string member) =>
        $"its serializer cannot write back the unknown member '{member}'. Deploy a new member to all processes before any of them sets it";

    /// <summary>Writes a part of a value.</summary>
    /// <param name="node">The part.</param>
    /// <param name="replaced">The part that was read from the same place, or null.</param>
    public void Write(ValueNode node, ValueNode? replaced)
    {
        ValueNode? origin = node.IsComposite ? FindOrigin(node, replaced) : null;
        if (origin?.Unwritable is { } member)
            Loss ??= DescribeUnwritable(member);
        if (node.Kind == JsonTypeInfoKind.None)
        {
            WriteRaw(node.Json);
        }
        else if (node.Kind == JsonTypeInfoKind.Enumerable)
        {
            writer.WriteStartArray();
            WriteElements(node.Children, origin?.Children ?? []);
            writer.WriteEndArray();
        }
        else
        {
            WriteObject(node, origin);
        }
    }

    /// <summary>Writes elements that replace some of those that were read.</summary>
    public void WriteElements(ValueNode[] elements, IEnumerable<ValueNode> read)
    {
        ValueNode?[] matches = origins.Match(elements, read, out string? doubtful);
        NoteLoss(doubtful, Untraceable);
        for (int i = 0; i < elements.Length; i++)
            Write(elements[i], matches[i]);
    }

    private ValueNode? FindOrigin(ValueNode node, ValueNode? replaced)
    {
        if (origins.Find(node.Instance) is { } same)
            return IfSameType(node, same);
        if (replaced is { IsComposite: true } && (replaced.Key == node.Key || replaced.Type != node.Type))
            return IfSameType(node, replaced);
        if (node.Kind != JsonTypeInfoKind.Object)
            return null;

        // A copy in another place continues its source only if a key confirms that.
        ValueNode[] sources = [.. origins.SourcesOf(node)];
        if (sources is [{ Key.Length: > 0 } source])
            return source;
        NoteLoss(Array.Find(sources, static one => one.FirstUnknown is not null)?.FirstUnknown, Untraceable);
        if (node.Parent is null)
            NoteLoss(replaced?.FirstUnknown, "the ID has changed. To replace an entry, delete it first or use a plain set");
        return null;
    }

    private ValueNode? IfSameType(ValueNode node, ValueNode origin)
    {
        if (origin.Kind == node.Kind && (node.Kind != JsonTypeInfoKind.Object || origin.Type == node.Type))
            return origin;
        NoteLoss(origin.FirstUnknown, "the type of its object has changed. To replace an entry, delete it first or use a plain set");
        return null;
    }

    private void WriteObject(ValueNode node, ValueNode? origin)
    {
        // A type discriminator must stay first. A renamed member must be last, in case its old name has a setter that overwrites it.
        ReadOnlySpan<JsonProperty> unknown = origin?.Unknown;
        bool mayBeDiscriminator = origin is { BeginsWithUnknown: true } && !node.IsPolymorphic
            && (unknown[0].Name.StartsWith('$') || origin.FindRename() is null);
        int leading = mayBeDiscriminator ? 1 : 0;
        writer.WriteStartObject();
        WriteUnknown(unknown[..leading]);
        foreach (ValueNode child in node.Children)
        {
            writer.WritePropertyName(child.Name);
            Write(child, origin?.Child(child.Name));
        }

        WriteUnknown(unknown[leading..]);
        writer.WriteEndObject();
    }

    private void WriteUnknown(ReadOnlySpan<JsonProperty> members)
    {
        foreach (JsonProperty member in members)
        {
            writer.WritePropertyName(member.Name);
            WriteRaw(member.Value);
        }
    }

    private void WriteRaw(JsonElement json) => writer.WriteRawValue(JsonMarshal.GetRawUtf8Value(json), skipInputValidation: true);

    private void NoteLoss(string? member, string reason)
    {
        if (member is not null)
            Loss ??= $"the unknown member '{member}' is left out, because {reason}";
    }
}
