using System.Buffers.Binary;
using Grid.Formats.Aof;

namespace Grid.Formats.Rdb;

public sealed partial class RdbReader
{
    private const string ModulePrefix = "module";
    private const string ModuleAuxPrefix = "module-aux";

    private bool TryReadElement(ref RdbCursor cursor)
    {
        if (!cursor.TryReadByte(out byte opcode))
            return false;
        switch (opcode)
        {
            case RdbFormat.StringType:
                return TryReadString(ref cursor);
            case RdbFormat.ExpiryMs:
                return TryReadExpiry(ref cursor, sizeof(long));
            case RdbFormat.ExpirySeconds:
                return TryReadExpiry(ref cursor, sizeof(int));
            case RdbFormat.Idle:
                return TryReadLength(ref cursor, out _);
            case RdbFormat.Frequency:
                return cursor.TryReadByte(out _);
            case RdbFormat.SelectDb:
                return TryReadSelectDb(ref cursor);
            case RdbFormat.ResizeDb:
                return TryReadResizeDb(ref cursor);
            case RdbFormat.Aux:
                return TryReadAux(ref cursor);
            case RdbFormat.SlotInfo:
                return BeginSkip(RdbShape.SlotInfo);
            case RdbFormat.KeyNotEvicted when !_isValkey:
                return true;
            case RdbFormat.HashTemplate when !_isValkey:
                return BeginHashTemplate();
            case RdbFormat.KeyMetadata when !_isValkey:
                return BeginSkip(RdbShape.KeyMetadata);
            case RdbFormat.SlotImport when _isValkey:
                Skipped("slot-import", []);
                return BeginSkip(RdbShape.SlotImport);
            case RdbFormat.InlineCommand when _isValkey:
                _state = State.Command;
                return true;
            case RdbFormat.Function2 when _handler is IRdbFunctionHandler functions:
                return TryReadLibrary(ref cursor, functions);
            case RdbFormat.Function2:
                Skipped("function", []);
                return BeginSkip(RdbShape.Function);
            case RdbFormat.ModuleAux:
                return TryReadModuleAux(ref cursor);
            case RdbFormat.End:
                if (Version >= RdbFormat.FirstChecksumVersion)
                    _state = State.Checksum;
                else
                    End();
                return true;
            default:
                return TryReadOtherKey(ref cursor, opcode);
        }
    }

    private bool TryReadString(ref RdbCursor cursor)
    {
        if (!TryPassOverLongKey(ref cursor, RdbShape.OneString, typeName: null, out bool passed) || passed)
            return passed;
        if (!_key.TryRead(ref cursor, _options.KeyBytesMax, _fail, out ReadOnlySpan<byte> key))
            return false;
        if (_options.PassOverTooLong)
        {
            if (!RdbLongText.TryPeekLength(ref cursor, out ulong length))
                return false;
            if (length > (ulong)_options.ValueBytesMax)
            {
                _expiry = null;
                _handler.OnTooLong(key, (ulong)key.Length, length);
                return BeginSkip(RdbShape.OneString);
            }
        }

        if (!_value.TryRead(ref cursor, _options.ValueBytesMax, _fail, out ReadOnlySpan<byte> value))
            return false;
        long? expiry = _expiry;
        _expiry = null;
        Entries++;
        _handler.OnString(key, value, expiry);
        _value.Release();
        return true;
    }

    /// <summary>Starts to skip an oversized key and its value, if the options allow it.</summary>
    /// <param name="cursor">The cursor, positioned at the key.</param>
    /// <param name="value">The shape of the value.</param>
    /// <param name="typeName">The type name to report, or null for a string.</param>
    /// <param name="passed">Whether the key is being skipped.</param>
    /// <returns>False if more bytes are needed.</returns>
    private bool TryPassOverLongKey(ref RdbCursor cursor, RdbShape value, string? typeName, out bool passed)
    {
        passed = false;
        if (!_options.PassOverTooLong)
            return true;
        if (!RdbLongText.TryPeekLength(ref cursor, out ulong length))
            return false;
        return length <= (ulong)_options.KeyBytesMax || TryPassOverLongKey(ref cursor, length, value, typeName, out passed);
    }

    private bool TryPassOverLongKey(ref RdbCursor cursor, ulong length, RdbShape value, string? typeName, out bool passed)
    {
        passed = false;
        Span<byte> head = stackalloc byte[RdbLongText.HeadBytes];
        if (!RdbLongText.TryPeekHead(ref cursor, head, out int count))
            return false;
        _expiry = null;
        if (typeName is null)
            _handler.OnTooLong(head[..count], length, 0);
        else
            Skipped(typeName, head[..count]);
        passed = BeginSkip(value) && BeginSkip(RdbShape.OneString);
        return true;
    }

    /// <summary>Continues reading an inline command.</summary>
    /// <returns>0 if the command is complete, or 1 if more input is needed.</returns>
    private ulong ReadCommand(ReadOnlySpan<byte> data, out int consumed)
    {
        _command ??= new AofReader(_options.ValueBytesMax, (int)Math.Min(2L * _options.ValueBytesMax, Array.MaxLength), detail => _fail(RdbError.Corrupt, detail));
        ReadOnlySpan<byte> input = data;
        bool whole = _command.TryRead(ref input);
        consumed = data.Length - input.Length;
        if (!whole)
            return 1;
        _state = State.Element;
        _handler.OnCommand(_command.Command);
        return 0;
    }

    private bool TryReadExpiry(ref RdbCursor cursor, uint size)
    {
        if (!cursor.TryRead(size, out ReadOnlySpan<byte> bytes))
            return false;
        _expiry = size == sizeof(long)
            ? BinaryPrimitives.ReadInt64LittleEndian(bytes)
            : BinaryPrimitives.ReadInt32LittleEndian(bytes) * 1000L;
        return true;
    }

    private bool TryReadSelectDb(ref RdbCursor cursor)
    {
        if (!TryReadLength(ref cursor, out ulong database))
            return false;
        if (database > int.MaxValue)
            throw _fail(RdbError.Corrupt, $"database {database} is out of range");
        _handler.OnSelectDb((int)database);
        return true;
    }

    private bool TryReadResizeDb(ref RdbCursor cursor)
    {
        if (!TryReadLength(ref cursor, out ulong keys) || !TryReadLength(ref cursor, out ulong withExpiry))
            return false;
        _handler.OnResizeDb(keys, withExpiry);
        return true;
    }

    private bool TryReadAux(ref RdbCursor cursor)
    {
        if (!_key.TryRead(ref cursor, _options.KeyBytesMax, _fail, out ReadOnlySpan<byte> name))
            return false;
        if (_options.PassOverTooLong)
        {
            if (!RdbLongText.TryPeekLength(ref cursor, out ulong length))
                return false;
            if (length > (ulong)_options.ValueBytesMax)
                return BeginSkip(RdbShape.OneString);
        }

        if (!_value.TryRead(ref cursor, _options.ValueBytesMax, _fail, out ReadOnlySpan<byte> value))
            return false;
        _handler.OnAux(name, value);
        _value.Release();
        return true;
    }

    private bool TryReadLibrary(ref RdbCursor cursor, IRdbFunctionHandler functions)
    {
        if (!_value.TryRead(ref cursor, _options.ValueBytesMax, _fail, out ReadOnlySpan<byte> code))
            return false;
        functions.OnLibrary(code);
        _value.Release();
        return true;
    }

    private bool TryReadModuleAux(ref RdbCursor cursor)
    {
        if (!TryReadLength(ref cursor, out ulong id))
            return false;
        Skipped(_skipped.ModuleName(ModuleAuxPrefix, id), []);
        return BeginSkip(RdbShape.ModuleAux);
    }

    private bool TryReadOtherKey(ref RdbCursor cursor, byte type)
    {
        (RdbShape Shape, string Name)? known = type == RdbFormat.Module2Type
            ? (RdbShape.Module, ModulePrefix)
            : RdbShape.OfType(type, _isValkey, Version);
        if (known is not { } value)
            throw _fail(RdbError.Unsupported, $"type or opcode {type} is not known{(IsNewer ? $", and RDB version {Version} is newer than the supported versions" : "")}");
        if (!TryPassOverLongKey(ref cursor, type == RdbFormat.Module2Type ? RdbShape.ModuleWithId : value.Shape, value.Name, out bool passed) || passed)
            return passed;
        if (!_key.TryRead(ref cursor, _options.KeyBytesMax, _fail, out ReadOnlySpan<byte> key))
            return false;
        if (_collections is var (handler, input, decoder) && RdbCollectionDecoder.TypeOf(type, _isValkey) is { } entryType)
        {
            handler.OnCollection(key, entryType, _expiry);
            input.Begin(decoder.Value(type, _isValkey));
            (_expiry, _state) = (null, State.Collection);
            return true;
        }

        string name = value.Name;
        if (type == RdbFormat.Module2Type)
        {
            if (!TryReadLength(ref cursor, out ulong id))
                return false;
            name = _skipped.ModuleName(ModulePrefix, id);
        }

        _expiry = null;
        Skipped(name, key);
        return BeginSkip(value.Shape);
    }

    private bool BeginHashTemplate()
    {
        if (_collections is not var (_, input, decoder))
            return BeginSkip(RdbShape.HashTemplate);
        input.Begin(decoder.Template());
        _state = State.HashTemplate;
        return true;
    }

    private ulong ReadCollection(ReadOnlySpan<byte> data, out int consumed)
    {
        (IRdbCollectionHandler handler, RdbFieldReader input, _) = _collections!.Value;
        ulong needed = input.Read(data, out consumed);
        if (needed > 0)
            return needed;
        if (_state == State.Collection)
            handler.OnCollectionEnd(input.OversizedBytes);
        _state = State.Element;
        return 0;
    }

    private bool TryReadLength(ref RdbCursor cursor, out ulong length)
    {
        if (!cursor.TryReadLength(out length, out int encoding))
            return false;
        if (encoding >= 0)
            throw _fail(RdbError.Corrupt, "expected a length, found an encoded string");
        return true;
    }

    private void Skipped(string typeName, ReadOnlySpan<byte> key)
    {
        _skipped.Add(typeName);
        _handler.OnSkipped(typeName, key);
    }

    private bool BeginSkip(RdbShape shape)
    {
        _skipper.Begin(shape);
        _state = State.SkippedValue;
        return true;
    }
}
