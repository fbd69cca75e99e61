using System.Text;
using Grid.Server.Configuration;

namespace Grid.Server.Transfer.Rows;

/// <summary>Decodes a file from its start, and limits the length of a row, so that a missing quote cannot fill the memory.</summary>
internal sealed class RowText : TextReader
{
    /// <summary>Even with every character escaped, a row fits in a value.</summary>
    private const int MaxRowLength = 8 << 20;

    /// <summary>A noncharacter replaces invalid bytes. An exception would occur while a buffer is filled, and have no line.</summary>
    private const string Undecodable = "\uFFFF";

    private readonly StreamReader _reader;
    private int _rowLength;

    /// <param name="file">A seekable stream, which stays open.</param>
    /// <param name="chosen">The encoding of a file without a byte order mark, or null for Unicode.</param>
    public RowText(Stream file, Encoding? chosen)
    {
        Span<byte> start = stackalloc byte[4];
        file.Position = 0;
        start = start[..file.ReadAtLeast(start, start.Length, throwOnEndOfStream: false)];
        if (start is [0x50, 0x4B, 3, 4] or [0xD0, 0xCF, 0x11, 0xE0] or [0x1F, 0x8B, ..])
            throw new RowException("it is a workbook or an archive. Save it as CSV, or unpack it.");
        (Encoding detected, int markBytes) = SettingsFile.EncodingOf(start);
        Encoding encoding = (Encoding)(markBytes > 0 ? detected : chosen ?? detected).Clone();
        encoding.DecoderFallback = new DecoderReplacementFallback(Undecodable);
        file.Position = markBytes;
        _reader = new StreamReader(file, encoding, detectEncodingFromByteOrderMarks: false, bufferSize: 64 << 10, leaveOpen: true);
    }

    /// <summary>The line on which the current row begins.</summary>
    public long Line { get; private set; }

    public void BeginRow(long line)
    {
        Line = line;
        _rowLength = 0;
    }

    /// <summary>Checks that a part of the current row had no invalid bytes.</summary>
    public void ExpectDecoded(string text)
    {
        if (text.Contains(Undecodable, StringComparison.Ordinal))
        {
            throw new RowException(Line, $"the text is not valid {_reader.CurrentEncoding.WebName}. Save the file as UTF-8, or specify " +
                "its encoding, such as --encoding windows-1252.");
        }
    }

    /// <summary>Reads the next line as a row.</summary>
    public override string? ReadLine()
    {
        BeginRow(Line + 1);
        string? line = base.ReadLine();
        ExpectDecoded(line ?? "");
        return line;
    }

    public override int Peek() => _reader.EndOfStream ? -1 : _reader.Peek();

    public override int Read()
    {
        Count(1);
        return _reader.Read();
    }

    public override int Read(char[] buffer, int index, int count) => Count(_reader.Read(buffer, index, Math.Min(count, 64 << 10)));

    protected override void Dispose(bool disposing)
    {
        _reader.Dispose();
        base.Dispose(disposing);
    }

    private int Count(int characters)
    {
        _rowLength += characters;
        return _rowLength <= MaxRowLength
            ? characters
            : throw new RowException(Line, $"the row is longer than {MaxRowLength >> 20} MiB. A closing quote or the line ends may be missing.");
    }
}
