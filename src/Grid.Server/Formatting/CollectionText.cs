using System.Text;
using Grid.Admin.Data;
using Grid.Commands.Keys;
using Grid.Formats.Binary;
using Grid.Formats.Collections;
using Grid.Formats.Commands;

namespace Grid.Server.Formatting;

/// <summary>Converts the elements of collections to lines of text and to JSON objects.</summary>
internal static class CollectionText
{
    /// <summary>Returns the name that the TYPE command uses.</summary>
    public static string NameOf(EntryType type) => Encoding.ASCII.GetString(TypeNames.Of(type));

    /// <summary>Returns whether an item is shown. Members are shown in score order, and of a stream only the entries.</summary>
    public static bool IsElement(EntryType type, Item item) => type switch
    {
        EntryType.SortedSet => !SortedSetLayout.IsMemberItem(item),
        EntryType.Stream => item.Key[0] == (byte)StreamSection.Entry,
        _ => true,
    };

    /// <summary>Formats an element as tab-separated columns.</summary>
    public static string Line(EntryType type, Item item, bool hex)
    {
        if (type != EntryType.Stream)
        {
            return type switch
            {
                EntryType.Hash => $"{Column(item.Key, hex)}\t{Column(item.Value, hex)}",
                EntryType.SortedSet => $"{Column(SortedSetLayout.MemberOf(item), hex)}\t{Score(item)}",
                _ => Column(type == EntryType.Set ? item.Key : item.Value, hex),
            };
        }

        StringBuilder line = new(StreamLayout.IdOf(item.Key).ToString());
        for (SpanReader fields = new(item.Value); fields.Remaining > 0;)
            line.Append('\t').Append(Column(fields.ReadBytes(), hex));
        return line.ToString();
    }

    /// <summary>Converts an element for <c>--json</c>. Bytes that are not valid UTF-8 go to a property whose name ends in Base64.</summary>
    public static Dictionary<string, object> Json(EntryType type, Item item)
    {
        Dictionary<string, object> element = new() { ["type"] = NameOf(type) };
        if (type == EntryType.Hash)
            AddField(element, item);
        else if (type == EntryType.List)
            Add(element, "value", item.Value);
        else if (type == EntryType.Stream)
            (element["id"], element["fields"]) = (StreamLayout.IdOf(item.Key).ToString(), Fields(item.Value));
        else
            Add(element, "member", type == EntryType.Set ? item.Key : SortedSetLayout.MemberOf(item));
        if (type == EntryType.SortedSet)
            element["score"] = SortedSetLayout.ScoreOf(item);
        return element;
    }

    private static string Column(ReadOnlySpan<byte> bytes, bool hex) => hex ? Convert.ToHexStringLower(bytes) : EntryText.ValueLine(bytes);

    private static string Score(Item item) =>
        Encoding.ASCII.GetString(NumberText.Format(SortedSetLayout.ScoreOf(item), stackalloc byte[NumberText.MaxLength]));

    private static List<Dictionary<string, object>> Fields(ReadOnlySpan<byte> packed)
    {
        List<Dictionary<string, object>> fields = [];
        for (SpanReader pairs = new(packed); pairs.Remaining > 0;)
        {
            fields.Add([]);
            AddField(fields[^1], Item.Read(ref pairs));
        }

        return fields;
    }

    private static void AddField(Dictionary<string, object> element, Item pair)
    {
        Add(element, "field", pair.Key);
        Add(element, "value", pair.Value);
    }

    private static void Add(Dictionary<string, object> element, string name, ReadOnlySpan<byte> bytes)
    {
        string? text = StoredText.TryText(bytes);
        element[text is null ? name + "Base64" : name] = text ?? Convert.ToBase64String(bytes);
    }
}
