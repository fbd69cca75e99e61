using System.Globalization;
using System.Runtime.CompilerServices;
using System.Text;

namespace Grid.Formats.Queries;

/// <summary>Gives a <see cref="MemberReader"/> access to a hash.</summary>
internal interface IHashFields
{
    bool TryGetField(scoped ReadOnlySpan<byte> name, out ReadOnlySpan<byte> value);
}

/// <summary>Finds the members that terms use in an entry or in a loop's element, in one pass that ends when it has found them all.</summary>
/// <remarks>Reusable and not thread-safe. Results are valid until the next read, or until the scratch memory is cleared.</remarks>
internal sealed class MemberReader(Scratch scratch, MemberReader? entry = null)
{
    /// <summary>An object's layout is recorded once in this many reads that have none or another, so that recording costs little.</summary>
    private const int ReadsPerLayout = 64;

    private readonly Node _root = new(default, null);

    /// <summary>The number of the current read. A node that has another number was not found.</summary>
    private long _read;

    /// <summary>The whole entry, which is kept only if a loop might have to follow a reference into it.</summary>
    private QueryValue _document;

    /// <summary>The key of the entry or of the dictionary element.</summary>
    public QueryValue Key { get; set; }

    public bool UsesKey { get; set; }

    public bool HasLoops { get; set; }

    /// <summary>Adds a field's path to those that the reader finds.</summary>
    public Node Add(QueryField field)
    {
        Node node = _root;
        foreach (PathStep step in field.Path)
            node = node.ChildFor(step);
        node.IsField = true;
        node.IsOnlyText &= field.Type == FieldType.Text;
        return node;
    }

    /// <summary>Reads a string entry.</summary>
    /// <exception cref="System.Text.Json.JsonException">A field needs JSON, and the value is not JSON.</exception>
    public void ReadEntry(ReadOnlySpan<byte> stored)
    {
        _read++;
        _document = HasLoops && stored.IndexOf("\"$ref\""u8) >= 0 ? scratch.Add(ValueKind.Json, stored) : default;
        ReadStored(stored, _root);
    }

    /// <summary>Reads a hash, whose field names are the first names of the paths.</summary>
    /// <exception cref="System.Text.Json.JsonException">A nested value is not JSON.</exception>
    public void ReadEntry(IHashFields hash)
    {
        (_root.FoundInRead, _root.IsContainer, _root.Stored, _document) = (++_read, true, default, default);
        foreach (Node child in _root.Children)
        {
            if (hash.TryGetField(child.Name, out ReadOnlySpan<byte> value))
                ReadStored(value, child);
        }
    }

    public void ReadElement(in QueryValue json)
    {
        (_root.FoundInRead, _root.Stored, _root.IsContainer) = (++_read, json, false);
        if (_root.Children.Length > 0)
            ReadChildren(json.Bytes, _root, entry!._document.Bytes);
    }

    /// <summary>
    /// Returns the object that <c>{"$ref": id}</c> stands for in an entry with preserved references, or else the JSON itself.
    /// </summary>
    public QueryValue Resolve(in QueryValue json) =>
        (entry ?? this)._document is var document && TargetOf(json.Bytes, document.Bytes) is >= 0 and var at
        ? document.Slice(at, document.Bytes.Length - at)
        : json;

    /// <summary>Finds a field's stored value: JSON, plain text if it is a whole entry or hash field, or null below a null.</summary>
    /// <returns>The index of the first step that is missing, or -1.</returns>
    public int Find(Node node, out QueryValue stored, ref ReadingRules rules)
    {
        int missing = -1;
        stored = node.FoundInRead == _read ? node.Stored : default;
        for (; node.Parent is { } parent; node = parent)
        {
            if (node.FoundInRead == _read)
                rules |= node.HasOtherCase ? ReadingRules.Case : ReadingRules.None;
            else if (parent.FoundInRead == _read && parent.IsContainer)
                missing = node.Depth;
        }

        return missing;
    }

    private static int TargetOf(ReadOnlySpan<byte> json, ReadOnlySpan<byte> document)
    {
        if (document.IsEmpty || json is not [(byte)'{', ..])
            return -1;
        JsonScanner members = new(json);
        return members.MoveNext() && members.Name.SequenceEqual("$ref"u8) ? JsonScanner.FindObject(document, members.Value) : -1;
    }

    /// <summary>Returns the layout of an object, or null unless it plainly has a member for each child of a node.</summary>
    private static ObjectLayout? LayoutOf(ReadOnlySpan<byte> json, Node node)
    {
        List<ObjectLayout.Member> layout = [];
        List<Node> unread = [.. node.Children];
        JsonScanner members = new(json);
        for (int end = 0; unread.Count > 0; end = members.ValueStart + members.Value.Length)
        {
            if (layout.Count == ObjectLayout.MaxMembers || !members.MoveNext() || members.ValueStart - end > ObjectLayout.MaxPrefixBytes
                || members.IsNameEscaped || members.Name.SequenceEqual("$ref"u8) || members.Name.SequenceEqual("$values"u8))
            {
                return null;
            }

            byte[] name = members.Name.ToArray();
            List<Node> matches = unread.FindAll(child => child.Matches(name));
            if (matches.Count > 1)
                return null;
            unread.RemoveAll(matches.Contains);
            layout.Add(new(json[end..members.ValueStart].ToArray(), matches.FirstOrDefault(), matches is [{ HasOtherCase: true }]));
        }

        return new ObjectLayout([.. layout]);
    }

    private void ReadStored(ReadOnlySpan<byte> stored, Node node)
    {
        (node.FoundInRead, node.IsContainer, node.HasOtherCase) = (_read, false, false);
        if (node.IsField)
            node.Stored = scratch.Add(ValueKind.Text, stored);
        ReadOnlySpan<byte> json = JsonScanner.Trim(stored);

        // Binary data can start like JSON, so a value that is not read as an object must be valid to its end.
        bool isJsonField = node is { IsField: true, IsOnlyText: false } && stored is [(byte)'\n' or (byte)'{' or (byte)'[', ..];
        if (node.Children.Length > 0 ? json is not [(byte)'{', ..] : isJsonField)
            JsonScanner.Validate(json);
        if (node.Children.Length > 0)
            ReadChildren(json, node, json);
    }

    private void ReadChildren(ReadOnlySpan<byte> json, Node node, ReadOnlySpan<byte> document, bool isResolved = false)
    {
        node.IsContainer = json is [(byte)'{' or (byte)'[', ..] && (json[0] == '{' || node.HasElements);
        if (node.Layout is { } layout && layout.Matches(json))
        {
            foreach (ref readonly ObjectLayout.Member member in layout.Members)
            {
                if (member.Node is not { } child)
                    continue;
                child.HasOtherCase = member.HasOtherCase;
                ReadChild(json[member.Start..member.End], child, document);
            }

            return;
        }

        if (++node.UnmatchedReads % ReadsPerLayout == 0 && json is [(byte)'{', ..])
            node.Layout = LayoutOf(json, node) ?? node.Layout;
        FindChildren(json, node, document, isResolved);
    }

    private void ReadChild(ReadOnlySpan<byte> json, Node child, ReadOnlySpan<byte> document)
    {
        (child.FoundInRead, child.IsContainer) = (_read, false);
        if (child.IsField)
            child.Stored = scratch.Add(ValueKind.Json, json);
        if (child.Children.Length > 0)
            ReadChildren(json, child, document);
    }

    private void FindChildren(ReadOnlySpan<byte> json, Node node, ReadOnlySpan<byte> document, bool isResolved)
    {
        JsonScanner members = new(json);
        for (int index = 0, unread = node.Children.Length; node.IsContainer && unread > 0 && members.MoveNext(); index++)
        {
            ReadOnlySpan<byte> name = members.IsNameEscaped ? scratch.AddUnescaped(members.Name).Bytes : members.Name;
            if (name is [(byte)'$', ..] && !isResolved && ReadIndirectly(json, members.Value, name, node, document))
                return;
            foreach (Node child in node.Children)
            {
                if (child.FoundInRead == _read || !(json[0] == '[' ? child.Index == index : child.Matches(name)))
                    continue;
                unread--;
                ReadChild(members.Value, child, document);
            }
        }
    }

    /// <summary>Follows a reference, or unwraps an array that a serializer has wrapped to give it an ID or a type.</summary>
    private bool ReadIndirectly(
        ReadOnlySpan<byte> json, ReadOnlySpan<byte> value, ReadOnlySpan<byte> name, Node node, ReadOnlySpan<byte> document)
    {
        if (node.HasElements && name.SequenceEqual("$values"u8))
        {
            ReadChildren(value, node, document, isResolved: true);
            return true;
        }

        // The target starts with its ID, so it is not a reference itself.
        int target = name.SequenceEqual("$ref"u8) ? TargetOf(json, document) : -1;
        if (target >= 0)
            ReadChildren(document[target..], node, document);
        return target >= 0;
    }

    /// <summary>A node in the tree of the fields' paths.</summary>
    internal sealed class Node(PathStep step, Node? parent)
    {
        private readonly StepKind _kind = step.Kind;

        public byte[] Name { get; } = Encoding.UTF8.GetBytes(step.Name ?? "");

        /// <summary>The index of an element, or -1.</summary>
        public int Index { get; } = step.Kind == StepKind.Element && int.TryParse(step.Name, CultureInfo.InvariantCulture, out int index)
            ? index
            : -1;

        public Node? Parent => parent;

        /// <summary>The index of the node's step in a path.</summary>
        public int Depth { get; } = parent is null ? -1 : parent.Depth + 1;

        public Node[] Children { get; private set; } = [];

        public bool HasElements { get; private set; }

        public bool IsField { get; set; }

        public bool IsOnlyText { get; set; } = true;

        public long FoundInRead { get; set; }

        /// <summary>Whether the value that was found can have the node's children.</summary>
        public bool IsContainer { get; set; }

        public bool HasOtherCase { get; set; }

        public QueryValue Stored { get; set; }

        public ObjectLayout? Layout { get; set; }

        /// <summary>The number of objects that did not have the layout.</summary>
        public uint UnmatchedReads { get; set; }

        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        public bool Matches(ReadOnlySpan<byte> name) => name.Length == Name.Length && _kind != StepKind.Element && MatchesText(name);

        public Node ChildFor(PathStep next)
        {
            Node child = new(next, this);
            if (Array.Find(Children, known => known._kind == next.Kind && known.Name.AsSpan().SequenceEqual(child.Name)) is { } existing)
                return existing;
            (Children, HasElements) = ([.. Children, child], HasElements || next.Kind == StepKind.Element);
            return child;
        }

        private bool MatchesText(ReadOnlySpan<byte> name)
        {
            // Most other names start with another ASCII letter, which differs in more than the bit of its case.
            const int CaseBit = 0x20;
            if (!name.IsEmpty && Ascii.IsValid((byte)(name[0] | Name[0])) && ((name[0] ^ Name[0]) & ~CaseBit) != 0)
                return false;
            HasOtherCase = !name.SequenceEqual(Name);
            return !HasOtherCase || (_kind == StepKind.Member && EqualsIgnoringCase(name));
        }

        private bool EqualsIgnoringCase(ReadOnlySpan<byte> name)
        {
            for (ReadOnlySpan<byte> own = Name; !name.IsEmpty && !own.IsEmpty;)
            {
                Rune.DecodeFromUtf8(name, out Rune left, out int leftBytes);
                Rune.DecodeFromUtf8(own, out Rune right, out int rightBytes);
                if (Rune.ToUpperInvariant(left) != Rune.ToUpperInvariant(right))
                    return false;
                name = name[leftBytes..];
                own = own[rightBytes..];
            }

            return true;
        }
    }
}
