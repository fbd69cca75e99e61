using System.Text;

namespace Grid.Resp.Scripting.Runtime;

/// <summary>Builds a Lua string within the limits of the running script.</summary>
internal sealed class TextBuilder
{
    private readonly ScriptBudget _budget = Sandbox.Current.Budget;
    private readonly StringBuilder _text = new(capacity: 64);

    public int Length => _text.Length;

    public TextBuilder Append(ReadOnlySpan<char> text)
    {
        _budget.Reserve(text.Length);
        _text.Append(text);
        return this;
    }

    public TextBuilder Append(char character, int count = 1)
    {
        _budget.Reserve(count);
        _text.Append(character, count);
        return this;
    }

    /// <summary>Appends the low bytes of an integer.</summary>
    public TextBuilder AppendInteger(ulong bits, int size, bool isBigEndian)
    {
        for (int i = 0; i < size; i++)
            Append((char)(byte)(bits >> (8 * (isBigEndian ? size - 1 - i : i))));
        return this;
    }

    /// <summary>Reads what <see cref="AppendInteger"/> appended, and extends its sign if it has one.</summary>
    public static ulong ReadInteger(ReadOnlySpan<char> bytes, bool isBigEndian, bool isSigned = false)
    {
        ulong bits = 0;
        for (int i = 0; i < bytes.Length; i++)
            bits = (bits << 8) | bytes[isBigEndian ? i : bytes.Length - 1 - i];
        int unused = 64 - (8 * bytes.Length);
        return isSigned ? (ulong)((long)(bits << unused) >> unused) : bits;
    }

    public override string ToString()
    {
        _budget.Reserve(_text.Length);
        return _text.ToString();
    }
}
